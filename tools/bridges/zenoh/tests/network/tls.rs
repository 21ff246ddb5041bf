//! With TLS, a bridge meets only those whose certificates its authority has signed, and rules may name a certificate.

use crate::common::*;
use crate::pair::{Computer, until_matched, until_taken};
use crate::running::{endpoint, until};
use shoal_rmw::{Kind, graph};
use shoal_test_support::TempDir;
use std::process::Command;
use std::time::{Duration, Instant};

/// A folder with the authorities `fleet` and `other`, and the address at which the robot listens.
struct Fleet {
    folder: TempDir,
    endpoint: String,
}

impl Fleet {
    fn new() -> Self {
        let fleet = Self { folder: TempDir::on_disk(), endpoint: endpoint().replace("tcp/", "tls/") };
        for name in ["fleet", "other"] {
            fleet.certify(name, "");
        }
        fleet
    }

    fn run(&self, line: &str) {
        let made = Command::new("sh").args(["-ec", line]).current_dir(&*self.folder).output().expect("a shell");
        assert!(made.status.success(), "{}", String::from_utf8_lossy(&made.stderr));
    }

    /// Makes `NAME.pem` and `NAME.key` as `docs/deploy/other-computers.md` says.
    fn certify(&self, name: &str, more: &str) {
        self.run(&format!(
            "openssl req -x509 -newkey ed25519 -nodes -subj /CN={name} -keyout {name}.key -out {name}.pem {more}"
        ));
    }

    /// `openssl req` counts in days, so a certificate that expires in some seconds needs `openssl ca`.
    fn certify_briefly(&self, name: &str, seconds: u32) {
        let config = "[ca]\ndefault_ca=c\n[c]\ndatabase=db\nnew_certs_dir=.\nrand_serial=yes\ndefault_md=default\npolicy=p\n\
                      x509_extensions=x\n[p]\ncommonName=supplied\n[x]\nbasicConstraints=CA:FALSE\n";
        std::fs::write(self.folder.join("ca.cnf"), config).expect("a file");
        self.run(&format!(
            ": > db; openssl req -new -newkey ed25519 -nodes -subj /CN={name} -keyout {name}.key -out request
             openssl ca -batch -notext -config ca.cnf -cert fleet.pem -keyfile fleet.key -in request -out {name}.pem \
             -enddate $(date -u -d +{seconds}seconds +%Y%m%d%H%M%SZ)"
        ));
    }

    fn start(&self, name: &str, way: &str, trusts: &str, more: &[&str]) -> Computer {
        let files = [("authority", trusts, "pem"), ("certificate", name, "pem"), ("key", name, "key")];
        let files = files.map(|(option, name, end)| format!("--tls-{option}={}/{name}.{end}", self.folder.display()));
        Computer::new(name, [way, &self.endpoint], &[&files.each_ref().map(String::as_str), more].concat())
    }

    fn signed(&self, name: &str, by: &str) -> &Self {
        let names = "-addext basicConstraints=CA:FALSE -addext subjectAltName=IP:127.0.0.1,IP:::1";
        self.certify(name, &format!("-CA {by}.pem -CAkey {by}.key {names}"));
        self
    }

    fn member(&self, name: &str, way: &str, more: &[&str]) -> Computer {
        self.signed(name, "fleet").start(name, way, "fleet", more)
    }
}

fn until_said(computer: &Computer, words: &str) -> usize {
    computer.bridge.as_ref().expect("it runs").until_said(words)
}

#[test]
fn both_sides_check_the_certificate_of_the_other() {
    let fleet = Fleet::new();
    let robot = fleet.member("robot", "--listen", &[]);
    let map = publisher(&robot.node, "/map", latched(1));
    send(&map, [1]);
    let laptop = fleet.member("laptop", "--connect", &[]);
    assert_eq!(until_taken(&subscription(&laptop.node, "/map", latched(1)), 1), [[1]]);

    let stranger = fleet.signed("stranger", "other").start("stranger", "--connect", "fleet", &[]);
    let doubter = fleet.signed("doubter", "fleet").start("doubter", "--connect", "other", &[]);
    let plain = Computer::new("plain", ["--connect", &fleet.endpoint.replace("tls/", "tcp/")], &[]);
    until_said(&stranger, "it does not accept --tls-certificate");
    until_said(&doubter, "has not signed its certificate");
    until_said(&plain, "write tls/ before the address");
    assert_eq!((stranger.status().links, doubter.status().links), (vec![], vec![]));

    let is_stranger =
        |it: &shoal_bridge::Rejection| it.peer == "127.0.0.1 with the certificate of stranger" && it.count > 1;
    until("a second try", || robot.status().rejections.into_iter().find(is_stranger));
    assert_eq!(until_said(&robot, "of stranger: --tls-authority has not signed"), 1);
    until_said(&robot, "it does not speak TLS");
}

#[test]
fn a_link_ends_when_its_certificate_expires_and_returns_with_a_renewed_one() {
    let fleet = Fleet::new();
    let robot = fleet.member("robot", "--listen", &[]);
    robot.status();
    fleet.certify_briefly("laptop", 5);
    let laptop = fleet.start("laptop", "--connect", "fleet", &[]);
    let mut signed = Instant::now();
    until("a link", || {
        // On a busy machine the certificate may expire before the handshake.
        if signed.elapsed() > Duration::from_secs(5) {
            signed = Instant::now();
            fleet.certify_briefly("laptop", 5);
        }
        robot.status().links.pop()
    });
    until_said(&robot, "of laptop: its certificate has expired");
    until("no link", || laptop.status().links.is_empty().then_some(()));
    fleet.signed("laptop", "fleet");
    until("the link", || robot.status().links.pop().filter(|link| link.certificate.as_deref() == Some("laptop")));
}

#[test]
fn an_ipv6_address_works() {
    if std::net::UdpSocket::bind("[::1]:0").is_err() {
        return println!("skipped: this computer has no IPv6");
    }
    let fleet = Fleet::new();
    let fleet = Fleet { endpoint: fleet.endpoint.replace("127.0.0.1", "[::1]"), ..fleet };
    let (_robot, laptop) = (fleet.member("robot", "--listen", &[]), fleet.member("laptop", "--connect", &[]));
    assert_eq!(until("the link", || laptop.status().links.pop()).address, fleet.endpoint);
}

#[test]
fn a_viewer_may_read_and_never_write() {
    let fleet = Fleet::new();
    let robot = fleet.member("robot", "--listen", &["--allow", "/**,peer=operator", "--allow", "/map,direction=out"]);
    let [operator, viewer] = ["operator", "viewer"].map(|name| fleet.member(name, "--connect", &[]));
    let (base, _reset) = (subscription(&robot.node, "/cmd_vel", latched(10)), service(&robot.node, "/reset"));
    let secret = publisher(&robot.node, "/secret", latched(1));
    let (forbidden, snooper) =
        (publisher(&viewer.node, "/cmd_vel", latched(1)), subscription(&viewer.node, "/secret", latched(1)));
    send(&forbidden, [6]);
    send(&secret, [7]);
    until_said(&robot, "for the peer viewer");

    // Longer than a batch.
    let map = publisher(&robot.node, "/map", latched(1));
    send(&map, vec![1; 200_000]);
    assert_eq!(until_taken(&subscription(&viewer.node, "/map", latched(1)), 1), [vec![1; 200_000]]);
    assert_eq!(until_taken(&subscription(&operator.node, "/secret", latched(1)), 1), [[7]]);
    let allowed = publisher(&operator.node, "/cmd_vel", latched(1));
    until_matched(&allowed, 1);
    send(&allowed, [2]);
    assert_eq!(until_taken(&base, 1), [[2]]);
    assert_eq!((base.matched_publishers().expect("the graph"), snooper.has_data()), (1, false));
    assert_eq!(graph::count(viewer.node.context(), Kind::Service, "/reset").expect("the graph"), 0);

    let refusal = until("the status", || robot.status().refused.into_iter().find(|it| it.name == "topic:/secret"));
    assert_eq!(refusal.to_string(), "for the peer viewer, topic:/secret does not cross: no --allow names it");
    drop(viewer);
    until("the end of the viewer's refusals", || robot.status().refused.is_empty().then_some(()));
}
