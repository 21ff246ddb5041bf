//! Recognizes the configurations of Fast DDS and Cyclone DDS that keep a node on its computer.

use std::net::IpAddr;
use std::path::Path;

use roxmltree::{Document, Node};

use super::text::read_text;

const FAST_DDS_PROFILES: [&str; 2] = ["FASTDDS_DEFAULT_PROFILES_FILE", "FASTRTPS_DEFAULT_PROFILES_FILE"];

/// Whether the variables, or the files that they name, leave DDS only loopback and shared memory.
pub(super) fn are_local(variable: impl Fn(&str) -> Option<String>) -> bool {
    let read = |path: &str| read_text(Path::new(path)).ok();
    let fast_dds = FAST_DDS_PROFILES.into_iter().find_map(&variable).and_then(|path| read(&path));
    let cyclone = variable("CYCLONEDDS_URI").and_then(|uri| {
        if uri.trim_start().starts_with('<') { Some(uri) } else { read(uri.trim_start_matches("file://")) }
    });
    let holds = |xml: Option<String>, is_local: for<'a> fn(Node<'a, 'a>) -> bool| {
        xml.is_some_and(|xml| Document::parse(xml.trim()).is_ok_and(|document| is_local(document.root())))
    };
    holds(fast_dds, is_fast_dds_local)
        || holds(cyclone, is_cyclone_local)
        || variable("FASTDDS_BUILTIN_TRANSPORTS").is_some_and(|transports| transports == "SHM")
}

/// Whether an address, a host name or the name of an interface is that of loopback.
pub(super) fn is_loopback(name: &str) -> bool {
    ["lo", "localhost"].contains(&name) || name.parse().is_ok_and(|address: IpAddr| address.is_loopback())
}

fn is_fast_dds_local<'a>(root: Node<'a, 'a>) -> bool {
    let is_default = |participant: &Node<'a, 'a>| participant.attribute("is_default_profile") == Some("true");
    let Some(participant) = elements(root, "participant").find(is_default) else { return false };
    let is_used = |transport: &Node<'a, 'a>| {
        texts(*transport, "transport_id").any(|id| texts(participant, "transport_id").any(|it| it == id))
    };
    let is_local = |transport| {
        let lists = elements(transport, "interfaceWhiteList").chain(elements(transport, "allowlist"));
        let entries = lists.flat_map(|list| list.children().filter(Node::is_element));
        texts(transport, "type").eq(["SHM"]) || are_loopback(entries)
    };
    texts(participant, "useBuiltinTransports").eq(["false"])
        && elements(root, "transport_descriptor").filter(is_used).all(is_local)
}

fn is_cyclone_local<'a>(root: Node<'a, 'a>) -> bool {
    are_loopback(elements(root, "NetworkInterface").chain(elements(root, "NetworkInterfaceAddress")))
}

/// Whether there are interfaces, and all are loopback.
fn are_loopback<'a>(interfaces: impl Iterator<Item = Node<'a, 'a>>) -> bool {
    let mut names = interfaces.map(|it| it.attribute("name").or(it.attribute("address")).or(it.text())).peekable();
    names.peek().is_some() && names.all(|name| name.is_some_and(|name| is_loopback(name.trim())))
}

fn elements<'a>(parent: Node<'a, 'a>, name: &'a str) -> impl Iterator<Item = Node<'a, 'a>> {
    parent.descendants().filter(move |node| node.tag_name().name() == name)
}

fn texts<'a>(parent: Node<'a, 'a>, name: &'a str) -> impl Iterator<Item = &'a str> {
    elements(parent, name).filter_map(|node| node.text()).map(str::trim)
}

#[cfg(all(test, not(loom)))]
mod tests {
    use super::*;
    use shoal_test_support::TempDir;

    fn is_local(name: &str, value: &str) -> bool {
        are_local(|asked| (asked == name).then(|| value.to_owned()))
    }

    #[test]
    fn a_fast_dds_profile_is_local_if_all_transports_of_its_participants_are() {
        let folder = TempDir::in_shared_memory();
        let path = folder.join("profile.xml");
        let list = |addresses| format!("<type>UDPv4</type><interfaceWhiteList>{addresses}</interfaceWhiteList>");
        for (transport, builtin, expected) in [
            (list("<address> 127.0.0.1 </address><!-- <address>10.0.0.2</address> -->"), false, true),
            ("<interfaces><allowlist><interface name='lo'/></allowlist></interfaces>".into(), false, true),
            ("<type>SHM</type>".into(), false, true),
            (list("<address>127.0.0.1</address>"), true, false),
            (list("<address>127.0.0.1</address><address>10.0.0.2</address>"), false, false),
            ("<type>UDPv4</type>".into(), false, false),
        ] {
            let profile = format!(
                "\u{feff}<?xml version='1.0'?>\r\n<profiles xmlns='http://www.eprosima.com'><transport_descriptors>\
                 <transport_descriptor><transport_id>unused</transport_id><type>TCPv4</type></transport_descriptor>\
                 <transport_descriptor><transport_id>own</transport_id>{transport}</transport_descriptor>\
                 </transport_descriptors><participant profile_name='all' is_default_profile='true'><rtps>\
                 <userTransports><transport_id>own</transport_id></userTransports>\
                 <useBuiltinTransports>{builtin}</useBuiltinTransports></rtps></participant></profiles>"
            );
            std::fs::write(&path, profile).expect("a file");
            assert_eq!(is_local(FAST_DDS_PROFILES[1], path.to_str().expect("UTF-8")), expected, "{transport}");
        }
    }

    #[test]
    fn cyclone_dds_is_local_if_all_its_interfaces_are() {
        for (general, expected) in [
            ("<Interfaces><NetworkInterface name='lo' multicast='true'/></Interfaces>", true),
            ("<NetworkInterfaceAddress>127.0.0.1</NetworkInterfaceAddress>", true),
            ("<Interfaces><NetworkInterface name='lo'/><NetworkInterface autodetermine='true'/></Interfaces>", false),
            ("<AllowMulticast>spdp</AllowMulticast>", false),
        ] {
            let xml = format!("<CycloneDDS><Domain><General>{general}</General></Domain></CycloneDDS>");
            assert_eq!(is_local("CYCLONEDDS_URI", &xml), expected, "{general}");
        }
    }
}
