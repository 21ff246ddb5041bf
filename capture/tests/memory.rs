//! What forged sizes cost. The test reads the peak memory of its process, so it is alone in it.

use shoal_capture::Follower;
use std::io::Write;

const FORGED: u64 = 900 << 20;

fn record(opcode: u8, length: u64, body: &[u8]) -> Vec<u8> {
    [&[opcode][..], &length.to_le_bytes(), body].concat()
}

/// A file with a compressed chunk of 31 bytes, which says these things of itself and of its message.
fn capture(chunk_size: u64, checksum: u32, message_size: u64) -> Vec<u8> {
    let data = zstd::encode_all(&record(5, message_size, &[0; 22])[..], 0).expect("it is compressed");
    let [said, stored] = [chunk_size, data.len() as u64].map(u64::to_le_bytes);
    let chunk = [&[0; 16][..], &said, &checksum.to_le_bytes(), &[4, 0, 0, 0], b"zstd", &stored, &data].concat();
    [mcap::MAGIC, &record(1, 8, &[0; 8]), &record(6, chunk.len() as u64, &chunk), &record(15, 4, &[0; 4])].concat()
}

#[test]
fn a_forged_size_of_a_chunk_or_a_message_costs_no_memory_and_stays_an_error() {
    let path = std::env::temp_dir().join(format!("shoal-forged-{}", std::process::id()));
    for plain in [capture(FORGED, 1, 22), capture(31, 0, FORGED)] {
        let mut packer = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::default());
        packer.write_all(&plain).expect("it is packed");
        for bytes in [plain, packer.finish().expect("it is packed")] {
            std::fs::write(&path, bytes).expect("a file");
            let mut follower = Follower::open(&path).expect("it opens");
            assert!(follower.try_next().is_err() && follower.try_next().is_err());
            assert!(!shoal_capture::validate(&path).is_ok_and(|found| found.fault_count == 0));
        }
    }
    std::fs::remove_file(&path).expect("it is there");
    let status = std::fs::read_to_string("/proc/self/status").expect("the status");
    let peak = status.split_whitespace().skip_while(|word| *word != "VmHWM:").nth(1).expect("the peak");
    assert!(peak.parse::<u64>().expect("a number") < 64 << 10, "{peak} kB");
}
