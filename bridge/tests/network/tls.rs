//! With TLS, a bridge meets only those whose certificates its authority has signed.

use crate::common::*;
use crate::pair::{until_taken, Computer};
use crate::running::endpoint;
use shoal_test_support::TempDir;
use std::path::Path;
use std::process::Command;

/// Makes `NAME.pem` and `NAME.key` as `docs/bridge.md` says. Without an authority it is one.
fn certify(folder: &Path, name: &str, authority: Option<&str>) {
    let signed = authority.map(|by| {
        format!("-CA {by}.pem -CAkey {by}.key -addext basicConstraints=CA:FALSE -addext subjectAltName=IP:127.0.0.1")
    });
    let line = format!("req -x509 -newkey ed25519 -nodes -subj /CN={name} -keyout {name}.key -out {name}.pem");
    let mut openssl = Command::new("openssl");
    openssl.args(line.split(' ')).args(signed.unwrap_or_default().split_whitespace()).current_dir(folder);
    let made = openssl.output().expect("openssl is installed");
    assert!(made.status.success(), "{}", String::from_utf8_lossy(&made.stderr));
}

#[test]
fn both_sides_check_the_certificate_of_the_other() {
    let folder = TempDir::on_disk();
    ["fleet", "other"].into_iter().for_each(|name| certify(&folder, name, None));
    let endpoint = endpoint().replace("tcp/", "tls/");
    let computer = |name: &str, way, signed_by, trusts: &str| {
        certify(&folder, name, Some(signed_by));
        let files = [("authority", trusts, "pem"), ("certificate", name, "pem"), ("key", name, "key")];
        let files = files.map(|(option, name, end)| format!("--tls-{option}={}/{name}.{end}", folder.display()));
        Computer::new(name, [way, &endpoint], &files.each_ref().map(String::as_str))
    };
    let robot = computer("robot", "--listen", "fleet", "fleet");
    let map = publisher(&robot.node, "/map", latched(1));
    send(&map, [1]);
    let laptop = computer("laptop", "--connect", "fleet", "fleet");
    assert_eq!(until_taken(&subscription(&laptop.node, "/map", latched(1)), 1), [[1]]);

    let (stranger, doubter) =
        (computer("stranger", "--connect", "other", "fleet"), computer("doubter", "--connect", "fleet", "other"));
    stranger.bridge.as_ref().expect("it runs").until_said("cannot connect to tls/");
    doubter.bridge.as_ref().expect("it runs").until_said("has not signed its certificate");
    assert_eq!((stranger.status().links, doubter.status().links), (vec![], vec![]));
}
