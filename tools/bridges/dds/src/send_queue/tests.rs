//! Simulated links. Time passes in steps of a millisecond.

use super::rtps::tests::{fragment, full_datagram, heartbeat};
use super::transmission::SAFE_BURST;
use super::*;
use crate::entity::ParticipantId;
use crate::testing::endpoint;
use shoal_bridge_core::endpoint::Endpoint;
use shoal_rmw::{Kind, Qos, TypeHash};
use std::cell::RefCell;
use std::collections::VecDeque;
use std::rc::Rc;

const CAMERA: u8 = 1;
const COMMANDS: u8 = 2;
const SOCKET_BUFFER: usize = 212_992;

#[derive(Default)]
struct Link {
    bytes_per_step: usize,
    /// Each datagram in the socket, with its unsent bytes.
    buffer: VecDeque<(Vec<u8>, usize)>,
    arrived: Vec<Vec<u8>>,
    /// The buffer belongs to a receiver on this computer, and has this size.
    capacity: Option<usize>,
}

impl Socket for Rc<RefCell<Link>> {
    fn send(&self, _: u16, datagram: &[u8]) -> bool {
        let has_room = self.load().waiting < SOCKET_BUFFER;
        if has_room {
            self.borrow_mut().buffer.push_back((datagram.to_vec(), datagram.len()));
        }
        has_room || self.borrow().capacity.is_some()
    }

    fn load(&self) -> Load {
        let link = self.borrow();
        Load { waiting: link.buffer.iter().map(|(_, unsent)| unsent).sum(), capacity: link.capacity }
    }
}

impl Link {
    fn step(&mut self) {
        let mut left = self.bytes_per_step;
        while let Some((_, unsent)) = self.buffer.front_mut() {
            if *unsent > left {
                *unsent -= left;
                return;
            }
            left -= *unsent;
            self.arrived.extend(self.buffer.pop_front().map(|(datagram, _)| datagram));
        }
    }
}

struct Network {
    queues: SendQueues<Rc<RefCell<Link>>>,
    links: Vec<Rc<RefCell<Link>>>,
    now: Time,
    /// That of the camera.
    depth: Option<Depth>,
}

#[test]
fn the_bridge_warns_once_if_it_has_no_queue_for_a_host() {
    shoal_test_support::isolated(|| {
        shoal_test_fixtures::logged::listen();
        let mut queues = SendQueues::default();
        let queued = (0..MAX_PATHS as u32 + 2).filter(|host| {
            let to = ((0x0a00_0000 + host).to_be_bytes(), 7400).into();
            let datagram = Datagram { via: Via::Address([0; 4].into()), to, bytes: &[0; 20] };
            queues.send(datagram, None, Time::default(), || Some(Rc::<RefCell<Link>>::default()))
        });
        assert_eq!(queued.count(), MAX_PATHS);
        let [warning] = &shoal_test_fixtures::logged::said()[..] else { panic!("one warning is logged") };
        assert!(warning.contains("10.0.1.0"), "{warning}");
    });
}

impl Network {
    fn new(megabits: &[usize]) -> Self {
        let link = |megabits: &usize| Rc::new(RefCell::new(Link { bytes_per_step: megabits * 125, ..Link::default() }));
        let links = megabits.iter().map(link).collect();
        Self { queues: SendQueues::default(), links, now: Time::default(), depth: None }
    }

    fn send(&mut self, host: usize, bytes: &[u8], transmission: Option<&mut Transmission>) {
        let datagram = Datagram { via: Via::Address([0; 4].into()), to: ([10, 0, 0, host as u8], 7400).into(), bytes };
        assert!(
            self.queues.send(datagram, transmission, self.now, || self
                .links
                .get(host)
                .cloned()
                .or(self.links.first().cloned()))
        );
    }

    fn write_image(&mut self, hosts: &[usize], sequence: u8, fragments: u8) -> Transmission {
        let mut transmission = Transmission::for_topic(sequence.into(), self.depth, GoodLinks::default());
        for number in 1..=fragments {
            for host in hosts {
                self.send(*host, &fragment(CAMERA, sequence, number, 64_000), Some(&mut transmission));
            }
        }
        self.queues.finish(&mut transmission, self.now);
        transmission
    }

    /// Writes 32 fragments of 8 kB, each in its own datagram.
    fn write_fragments(&mut self, hosts: &[usize], sequence: u8, good_links: GoodLinks) {
        let mut transmission = Transmission::for_topic(sequence.into(), None, good_links);
        for datagram in [1, 9, 17, 25].iter().flat_map(|first| rtps::cut(&full_datagram(CAMERA, sequence, *first), 0)) {
            for host in hosts {
                self.send(*host, &datagram, Some(&mut transmission));
            }
        }
        self.queues.finish(&mut transmission, self.now);
    }

    /// Runs until all is sent, and takes what a host has received.
    fn drain(&mut self, host: usize) -> Vec<Vec<u8>> {
        self.steps_until(|network| network.queues.is_idle() && network.links[host].load().waiting == 0);
        std::mem::take(&mut self.links[host].borrow_mut().arrived)
    }

    fn step(&mut self) {
        self.now = self.now + Duration::from_millis(1);
        for link in &self.links {
            link.borrow_mut().step();
        }
        self.queues.fill_sockets(self.now);
    }

    fn run(&mut self, steps: usize) {
        for _ in 0..steps {
            self.step();
        }
    }

    fn steps_until(&mut self, is_done: impl Fn(&Self) -> bool) -> usize {
        for steps in 0..100_000 {
            if is_done(self) {
                return steps;
            }
            self.step();
        }
        panic!("the simulation does not end");
    }

    fn congestion(&self, transmission: &Transmission) -> Option<Congestion> {
        self.queues.congestion(transmission, |_| true, self.now)
    }

    fn arrived(&self, host: usize) -> usize {
        self.links[host].borrow().arrived.len()
    }

    fn steps_of_command(&mut self, host: usize, sequence: u8) -> usize {
        let command = fragment(COMMANDS, sequence, 1, 100);
        self.send(host, &command, None);
        self.steps_until(|network| network.links[host].borrow().arrived.contains(&command))
    }
}

#[test]
fn a_command_waits_for_nothing_on_another_link_and_for_one_datagram_on_the_same_link() {
    let mut network = Network::new(&[5, 100]);
    network.write_image(&[0], 1, 100);
    for sequence in 1..=20 {
        assert_eq!(network.steps_of_command(1, sequence), 1);
        assert!(network.steps_of_command(0, sequence) < 150);
    }
    assert!(!network.queues.is_idle());
}

#[test]
fn a_command_waits_for_one_piece_of_a_full_datagram() {
    let mut network = Network::new(&[1]);
    for first in [1, 9, 17, 25] {
        network.send(0, &full_datagram(CAMERA, 1, first), None);
    }
    for sequence in 1..=20 {
        assert!(network.steps_of_command(0, sequence) < 110);
    }
    assert!(!network.queues.is_idle());
}

#[test]
fn a_large_message_uses_the_whole_link_whatever_its_rate() {
    for megabits in [1, 50, 1000] {
        let mut network = Network::new(&[megabits]);
        network.write_image(&[0], 1, 125);
        let steps = network.steps_until(|network| network.arrived(0) == 125);
        assert!(steps <= 64_000 / megabits + 3, "{steps} steps at {megabits} Mbit/s");
    }
}

#[test]
fn a_heartbeat_stays_behind_its_data_and_a_queued_fragment_is_not_queued_again() {
    let mut network = Network::new(&[5]);
    network.write_image(&[0], 1, 3);
    network.send(0, &heartbeat(CAMERA), None);
    let [first, second, third] = [1, 2, 3].map(|number| fragment(CAMERA, 1, number, 64_000));
    network.send(0, &third, None);
    network.send(0, &first, None);
    network.steps_until(|network| network.arrived(0) == 5);
    assert!(network.links[0].borrow().arrived == [first.clone(), second, third, heartbeat(CAMERA), first]);
}

#[test]
fn a_writer_pauses_until_its_only_link_has_caught_up() {
    let mut network = Network::new(&[5]);
    let transmission = network.write_image(&[0], 1, 10);
    assert_eq!(network.congestion(&transmission), Some(Congestion::Backlog));
    network.steps_until(|network| network.congestion(&transmission).is_none());
    assert!(!network.queues.is_queued(&transmission, network.now));
    assert_eq!(network.write_image(&[0], 2, 10).skipped(None), None);
}

#[test]
fn without_a_depth_a_slow_host_misses_whole_messages_and_a_fast_host_gets_all() {
    let mut network = Network::new(&[1, 1000]);
    let [slow, fast] = [0, 1].map(|host| IpAddr::from([10, 0, 0, host]));
    let mut skipped = 0;
    for sequence in 1..=50 {
        let transmission = network.write_image(&[0, 1], sequence, 4);
        skipped += usize::from(transmission.skipped(Some(&[slow].into())) == Some((slow, 1)));
        assert_eq!(transmission.skipped(Some(&[slow, fast].into())), None, "a peer with both links has the message");
        network.run(100);
        assert_eq!(network.congestion(&transmission), None);
    }
    network.steps_until(|network| network.queues.is_idle() && network.links[0].load().waiting == 0);
    assert!(skipped > 25);
    assert_eq!([network.arrived(0), network.arrived(1)], [4 * (50 - skipped), 4 * 50]);
}

/// The message of each datagram. A heartbeat has none.
fn numbers(datagrams: &[Vec<u8>]) -> Vec<u64> {
    datagrams.iter().flat_map(|datagram| rtps::messages(datagram)).map(|(sequence, _)| sequence).collect()
}

#[test]
fn an_overloaded_host_gets_whole_and_fresh_messages_and_the_last_one_and_the_others_are_counted() {
    for (megabits, of_writer, fragments) in [(5, 1, 2), (5, 10, 2), (1, 5, 1), (20, 10, 8), (8, 3, 2)] {
        let mut network = Network::new(&[megabits, 1000]);
        network.depth = Some(Depth { of_writer, in_overload: 1 });
        let slow = IpAddr::from([10, 0, 0, 0]);
        let mut skipped = 0;
        for sequence in 1..=100 {
            let transmission = network.write_image(&[0, 1], sequence, fragments);
            skipped += transmission.skipped(Some(&[slow].into())).map_or(0, |(_, count)| count as usize);
            network.run(100);
        }
        let steps_per_image = usize::from(fragments) * 512 / megabits;
        let last = fragment(CAMERA, 100, fragments, 64_000);
        let steps = network.steps_until(|network| network.links[0].borrow().arrived.contains(&last));
        assert!(steps <= 3 * steps_per_image, "the last image takes {steps} more steps at {megabits} Mbit/s");
        let arrived = numbers(&network.drain(0));
        assert!(arrived.chunk_by(u64::eq).all(|image| image.len() == usize::from(fragments)), "{arrived:?}");
        assert_eq!(arrived.len(), (100 - skipped) * usize::from(fragments));
        assert!(100 - skipped >= 10_000 / steps_per_image, "the link was idle");
        assert_eq!(numbers(&network.drain(1)).len(), 100 * usize::from(fragments));
    }
}

#[test]
fn a_stream_that_is_a_little_faster_than_its_link_does_not_count_as_a_burst() {
    const STEPS_PER_IMAGE: usize = 103;
    for period in [100, 97, 90, 80] {
        let mut network = Network::new(&[5]);
        network.depth = Some(Depth { of_writer: 1, in_overload: 1 });
        let mut longest_delay = 0;
        for step in 0..250 * period {
            if step % period == 0 {
                network.write_image(&[0], (1 + step / period) as u8, 1);
            }
            network.step();
            for image in numbers(&std::mem::take(&mut network.links[0].borrow_mut().arrived)) {
                longest_delay = longest_delay.max(step - (image as usize - 1) * period);
            }
        }
        assert!((STEPS_PER_IMAGE..5 * STEPS_PER_IMAGE).contains(&longest_delay), "{longest_delay} ms at {period} ms");
    }
}

#[test]
fn a_large_message_replaces_no_small_one_within_the_depth_and_the_transmission_has_what_was_given_up() {
    let mut network = Network::new(&[1]);
    let mut write = |sequence, in_overload, pause| {
        network.depth = Some(Depth { of_writer: 4, in_overload });
        let transmission = network.write_image(&[0], sequence, 10);
        network.run(pause);
        (transmission.skipped(None).map_or(0, |(_, count)| count), transmission.given_up(None))
    };
    assert_eq!([1, 2, 3, 4, 5].map(|sequence| write(sequence, 1, 200)), [(0, 0); 5]);
    assert_eq!([write(6, 1, 0), write(7, 4, 0), write(8, 1, 0), write(9, 1, 0)], [(4, 5), (0, 3), (1, 6), (0, 6)]);
}

#[test]
fn a_skip_on_a_multicast_path_or_for_one_local_port_is_counted() {
    for (host, peer) in [([239, 255, 0, 1], [10, 0, 0, 9]), ([127, 0, 0, 1], [127, 0, 0, 1])] {
        let host = IpAddr::from(host);
        let destination = |(port, skipped)| {
            let path = PathKey { via: Via::Address(host), host, local_port: host.is_loopback().then_some(port) };
            Destination { path, port, writer: Guid([1; 16]), skipped, given_up: 0, coalescer: None }
        };
        let destinations = [(7400, vec![]), (7402, vec![3, 4])].map(destination).into();
        let transmission = Transmission { destinations, ..Transmission::default() };
        assert_eq!(transmission.skipped(Some(&[peer.into()].into())), Some((host, 2)));
    }
}

#[test]
fn a_burst_beyond_the_depth_and_a_backlog_within_it_arrive_completely() {
    for (of_writer, pause) in [(1, 0), (20, 100)] {
        let mut network = Network::new(&[1]);
        network.depth = Some(Depth { of_writer, in_overload: 1 });
        for sequence in 1..=20 {
            network.write_image(&[0], sequence, 1);
            network.run(pause);
        }
        assert_eq!(numbers(&network.drain(0)), Vec::from_iter(1..=20));
    }
}

#[test]
fn an_overloaded_host_gets_repairs_first_but_no_skipped_message_and_is_told_to_stop_waiting() {
    let mut network = Network::new(&[1]);
    network.depth = Some(Depth { of_writer: 2, in_overload: 1 });
    for sequence in 1..=3 {
        network.write_image(&[0], sequence, 3);
    }
    network.steps_until(|network| network.arrived(0) == 1);
    network.write_image(&[0], 4, 3);
    network.send(0, &fragment(CAMERA, 3, 1, 64_000), None);
    network.send(0, &fragment(CAMERA, 1, 1, 64_000), None);
    let arrived = network.drain(0);
    assert_eq!(numbers(&arrived), [1, 1, 1, 1, 4, 4, 4]);
    let heartbeat = arrived.last().expect("a datagram");
    let count = u32::from_be_bytes(*heartbeat.last_chunk().expect("a heartbeat"));
    assert_eq!(*heartbeat, rtps::heartbeats(&rtps::writer(heartbeat), &[ALL_READERS], &(4..=4), count));
}

#[test]
fn a_withheld_history_leaves_only_when_a_latched_reader_asks_for_it() {
    let mut network = Network::new(&[1000]);
    let (history, live) = (full_datagram(CAMERA, 1, 1), fragment(CAMERA, 2, 1, 100));
    let (writer, addressed) = (rtps::writer(&history), rtps::messages(&history)[0].1);
    for (volatile, is_first, arrives) in
        [(Guid([1; 16]), true, false), (addressed, false, false), (Guid([1; 16]), false, true)]
    {
        network.queues.history_filter.add(writer, 1, vec![volatile]);
        network.send(0, &history, is_first.then(|| Transmission::for_topic(1, None, GoodLinks::default())).as_mut());
        network.send(0, &live, None);
        network.steps_until(|network| network.links[0].borrow().arrived.contains(&live));
        let arrived = std::mem::take(&mut network.links[0].borrow_mut().arrived);
        assert_eq!(arrived[0], rtps::gaps(&history, &writer, &[volatile], &(1..=1)));
        assert_eq!(arrived.len() > 2, arrives);
    }
}

#[test]
fn the_sockets_of_hosts_that_have_gone_are_closed() {
    let mut network = Network::new(&[100]);
    for host in 0..250 {
        network.send(host, &heartbeat(CAMERA), None);
        network.now = network.now + IDLE_TIMEOUT / 2;
        network.step();
        assert!(network.queues.paths.len() <= 3);
    }
}

#[test]
fn a_closed_writer_sends_a_gap_to_a_new_reader_and_its_history_to_an_old_one() {
    let mut network = Network::new(&[1000]);
    let history = full_datagram(CAMERA, 1, 1);
    let writer = rtps::writer(&history);
    let address = rtps::messages(&history)[0].1;
    network.queues.history_filter.close(writer, vec![address.participant().guid([0, 0, 1, 4])]);
    assert!(network.queues.history_filter.check(&writer, &history).is_none());
    network.queues.history_filter.close(writer, vec![Guid([1; 16])]);
    let for_all_readers = fragment(CAMERA, 1, 1, 100);
    network.send(0, &history, None);
    network.send(0, &for_all_readers, None);
    network.step();
    let gap = rtps::gaps(&history, &writer, &[address], &(1..=1));
    assert_eq!(network.links[0].borrow().arrived, [gap, for_all_readers]);
}

#[test]
fn a_restricted_message_is_addressed_to_each_included_reader_and_the_others_get_a_gap() {
    let mut network = Network::new(&[1]);
    let [first, second, excluded] = [1, 2, 3].map(|id| ParticipantId([id; 12]).guid([0, 0, 1, 4]));
    let [old, new] = [1, 2].map(|sequence| fragment(COMMANDS, sequence, 1, 100));
    let writer = rtps::writer(&old);
    network.queues.backlog_filter.add(
        writer,
        1,
        Recipients { included: vec![first, second], excluded: vec![] },
        network.now,
    );
    network.queues.backlog_filter.add_reader(&writer, excluded, false);
    // The copies wait behind this image, where they must not be taken for repetitions of each other.
    network.write_image(&[0], 1, 1);
    network.send(0, &old, None);
    network.send(0, &new, None);
    network.steps_until(|network| network.links[0].borrow().arrived.contains(&new));
    let arrived = &network.links[0].borrow().arrived;
    assert_eq!([rtps::messages(&arrived[1]), rtps::messages(&arrived[2])], [[(1, first)], [(1, second)]]);
    assert_eq!(arrived[3..], [rtps::gaps(&old, &writer, &[excluded], &(1..=1)), new]);
    assert_eq!(network.queues.backlog_filter.replace(&writer, &old, network.now + filters::RESTRICTION_TIME), None);
}

#[test]
fn only_a_lossless_host_on_a_fast_link_gets_long_datagrams_and_all_get_the_same_fragments() {
    let mut network = Network::new(&[1000, 1000, 20]);
    let lossless_hosts = [0, 2].map(|host| IpAddr::from([10, 0, 0, host])).into();
    network.write_fragments(&[0, 1, 2], 1, GoodLinks::default());
    assert_eq!([0, 1, 2].map(|host| network.drain(host).len()), [32; 3]);
    network.write_fragments(&[0, 1, 2], 2, GoodLinks { lossless_hosts, ..GoodLinks::default() });
    let [coalesced, lossy, slow] = [0, 1, 2].map(|host| network.drain(host));
    assert_eq!([coalesced.len(), lossy.len(), slow.len()], [4, 32, 32]);
    assert!(coalesced.iter().flat_map(|long| rtps::cut(long, 0)).eq(lossy));
}

#[test]
fn a_low_latency_reader_gets_a_heartbeat_after_the_message_and_the_counts_keep_rising() {
    let mut network = Network::new(&[1000]);
    let (writer, reader) = (rtps::writer(&heartbeat(CAMERA)), Guid([5; 16]));
    let count = |datagram: &[u8]| u32::from_be_bytes(*datagram.last_chunk().expect("a heartbeat"));
    network.write_fragments(&[0], 1, GoodLinks { heartbeat_readers: vec![reader], ..GoodLinks::default() });
    let arrived = network.drain(0);
    let first = count(&arrived[32]);
    assert_eq!(arrived[32..], [rtps::heartbeats(&writer, &[reader], &(1..=1), first)]);
    network.send(0, &heartbeat(CAMERA), None);
    assert_eq!(count(&network.drain(0)[0]), first + 1);
}

#[test]
fn a_receiver_on_this_computer_loses_nothing_in_a_pause_and_keeps_no_queue_when_it_has_stopped() {
    let mut network = Network::new(&[0]);
    network.links[0].borrow_mut().capacity = Some(SOCKET_BUFFER);
    network.write_image(&[0], 1, 20);
    network.run(100);
    network.links[0].borrow_mut().bytes_per_step = 1 << 20;
    assert_eq!(network.drain(0).len(), 20);
    network.links[0].borrow_mut().bytes_per_step = 0;
    network.write_image(&[0], 2, 20);
    assert!(network.steps_until(|network| network.queues.is_idle()) < 1100);
}

#[test]
fn a_paced_image_leaves_in_bursts_that_fit_a_socket_and_delays_no_command() {
    let mut network = Network::new(&[100_000, 100_000]);
    let mut transmission = Transmission::for_topic(1, None, GoodLinks::default());
    transmission.pace.add(&[[10, 0, 0, 0].into()].into(), 960_000, Duration::from_millis(100));
    for number in 1..=120 {
        network.send(0, &fragment(CAMERA, 1, number, 8000), Some(&mut transmission));
        network.links[1].borrow_mut().step();
        network.send(1, &fragment(CAMERA, 1, number, 8000), Some(&mut transmission));
    }
    assert_eq!(network.steps_of_command(0, 1), 1);
    assert_eq!(network.arrived(1), 120, "the other host has no best-effort reader");
    while network.arrived(0) < 121 {
        let before = network.arrived(0);
        network.step();
        assert!((1..=SAFE_BURST.div_ceil(8000)).contains(&(network.arrived(0) - before)));
    }
}

#[test]
fn a_paced_image_waits_for_the_network_only_if_its_link_is_full() {
    for (megabits, expected) in [(100_000, Congestion::Sending), (50, Congestion::Backlog)] {
        let mut network = Network::new(&[megabits]);
        let mut transmission = Transmission::for_topic(1, None, GoodLinks::default());
        transmission.pace.add(&[[10, 0, 0, 0].into()].into(), 960_000, Duration::from_millis(100));
        for number in 1..=120 {
            network.send(0, &fragment(CAMERA, 1, number, 8000), Some(&mut transmission));
        }
        network.run(5);
        assert_eq!(network.congestion(&transmission), Some(expected));
    }
}

#[test]
fn pacing_leaves_half_of_the_period_free() {
    let burst = |length, millis| {
        let mut pace = Pace::default();
        pace.add(&[[10, 0, 0, 0].into()].into(), length, Duration::from_millis(millis));
        pace.0.into_values().next()
    };
    assert_eq!([burst(60_000, 100), burst(1 << 20, 1)], [None, None]);
    assert_eq!([burst(1 << 20, 100), burst(6_000_000, 30)], [Some(SAFE_BURST), Some(400_000)]);
}

#[test]
fn a_writer_is_reported_long_before_its_heartbeat_count_wraps() {
    let (mut heartbeats, writer) = (Heartbeats::default(), Guid([1; 16]));
    heartbeats.writer(&writer).count = LAST_COUNT - 1;
    assert_eq!(heartbeats.exhausted().count(), 0);
    heartbeats.add(&writer, &[ALL_READERS], &(1..=1));
    assert_eq!(Vec::from_iter(heartbeats.exhausted()), [writer.participant()]);
}

#[test]
fn the_overload_of_a_dead_address_gives_up_nothing_for_its_peer() {
    let mut network = Network::new(&[1000, 0]);
    network.depth = Some(Depth { of_writer: 5, in_overload: 1 });
    let live = [[10, 0, 0, 0].into()].into();
    let mut given_up = (0, 0);
    for sequence in 1..=25 {
        let transmission = network.write_image(&[0, 1], sequence, 5);
        given_up = (transmission.given_up(Some(&live)), transmission.given_up(None));
        network.run(33);
    }
    assert_eq!(given_up, (0, 24));
}

#[test]
fn a_reader_with_another_type_hash_gets_only_gaps_until_it_leaves() {
    let mut network = Network::new(&[1000]);
    let with_hash = |kind, digits: &str| {
        let type_hash = TypeHash::parse(&format!("RIHS01_{}", digits.repeat(32))).expect("a hash");
        Endpoint { type_hash, ..endpoint(kind, Qos::DEFAULT) }
    };
    let (same, other, message) = (Guid([4; 16]), Guid([5; 16]), fragment(CAMERA, 1, 1, 100));
    let writer = rtps::writer(&message);
    network.queues.type_filter.add_writer(writer, &with_hash(Kind::Publisher, "11"));
    let readers = [(same, with_hash(Kind::Subscription, "11")), (other, with_hash(Kind::Subscription, "22"))];
    network.queues.type_filter.set_endpoints(&readers, network.now);
    network.send(0, &message, None);
    let arrived = network.drain(0);
    assert_eq!(Vec::from_iter(arrived.iter().flat_map(|datagram| rtps::messages(datagram))), [(1, same)]);
    assert!(arrived.contains(&rtps::gaps(&message, &writer, &[other], &(1..=1))));

    network.queues.type_filter.set_endpoints(&readers[..1], network.now);
    network.send(0, &message, None);
    assert_eq!(network.drain(0), [message]);
}
