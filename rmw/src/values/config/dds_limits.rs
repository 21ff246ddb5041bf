//! How far a configuration of Fast DDS or Cyclone DDS lets a node reach.
//!
//! Only the usual ways of staying on one computer are recognized exactly. Any other restriction of interfaces or of
//! discovery counts as a choice of peers.

use std::net::IpAddr;
use std::path::Path;

use roxmltree::{Document, Node};
use shoal_registry::Reach;

use super::text::read_text;

const FAST_DDS_VARIABLES: [&str; 2] = ["FASTDDS_DEFAULT_PROFILES_FILE", "FASTRTPS_DEFAULT_PROFILES_FILE"];

/// Fast DDS also reads these files in the working directory.
const FAST_DDS_DEFAULT_FILES: [&str; 2] = ["DEFAULT_FASTDDS_PROFILES.xml", "DEFAULT_FASTRTPS_PROFILES.xml"];

/// The least reach that the variables, or the files that they name, leave to DDS.
pub(super) fn reach(variable: impl Fn(&str) -> Option<String>) -> Reach {
    if variable("FASTDDS_BUILTIN_TRANSPORTS").is_some_and(|transports| transports == "SHM") {
        return Reach::Localhost;
    }
    let read = |path: &str| read_text(Path::new(path.trim_start_matches("file://"))).ok();
    let named = FAST_DDS_VARIABLES.into_iter().filter_map(&variable).filter_map(|path| read(&path));
    let fast_dds = named.chain(FAST_DDS_DEFAULT_FILES.into_iter().filter_map(read));
    let cyclone = variable("CYCLONEDDS_URI").and_then(|uri| if uri.contains('<') { Some(uri) } else { read(&uri) });
    let limits = fast_dds.filter_map(|xml| of_fast_dds(Document::parse(xml.trim()).ok()?.root()));
    limits
        .chain(cyclone.and_then(|xml| of_cyclone(Document::parse(xml.trim()).ok()?.root())))
        .fold(Reach::Network, Reach::min)
}

/// Whether an address, a host name or the name of an interface is that of loopback.
pub(super) fn is_loopback(name: &str) -> bool {
    ["lo", "localhost"].contains(&name) || name.parse().is_ok_and(|address: IpAddr| address.is_loopback())
}

/// `None`: the profile of the participants limits nothing.
fn of_fast_dds<'a>(root: Node<'a, 'a>) -> Option<Reach> {
    let participant = elements(root, "participant").find(|it| it.attribute("is_default_profile") == Some("true"))?;
    let is_used = |id| texts(participant, "transport_id").any(|used| used == id);
    let transports = || elements(root, "transport_descriptor").filter(|it| texts(*it, "transport_id").any(is_used));
    let allowed = |transport| {
        let lists = elements(transport, "interfaceWhiteList").chain(elements(transport, "allowlist"));
        lists.flat_map(|list| list.children().filter(Node::is_element))
    };
    let is_local = |transport| texts(transport, "type").eq(["SHM"]) || are_loopback(allowed(transport));
    let is_limited = |transport| allowed(transport).chain(elements(transport, "blocklist")).next().is_some();
    let has_own_transports = texts(participant, "useBuiltinTransports").eq(["false"]);
    if texts(participant, "ignoreParticipantFlags").any(|flags| flags.contains("FILTER_DIFFERENT_HOST"))
        || (has_own_transports && transports().all(is_local))
    {
        return Some(Reach::Localhost);
    }
    let has_named_peers = texts(participant, "discoveryProtocol").any(|protocol| protocol != "SIMPLE")
        || elements(participant, "initialPeersList").next().is_some();
    (has_named_peers || (has_own_transports && transports().any(is_limited))).then_some(Reach::NamedPeers)
}

fn of_cyclone<'a>(root: Node<'a, 'a>) -> Option<Reach> {
    let interfaces = || elements(root, "NetworkInterface").chain(elements(root, "NetworkInterfaceAddress"));
    if are_loopback(interfaces()) {
        return Some(Reach::Localhost);
    }
    let is_limited = interfaces().any(|it| it.attribute("autodetermine") != Some("true") && it.text() != Some("auto"));
    (is_limited || texts(root, "AllowMulticast").eq(["false"])).then_some(Reach::NamedPeers)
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
    use Reach::{Localhost, NamedPeers, Network};
    use shoal_test_support::TempDir;

    fn reach_with(name: &str, value: &str) -> Reach {
        reach(|asked| (asked == name).then(|| value.to_owned()))
    }

    #[test]
    fn a_fast_dds_profile_limits_its_participants_by_their_transports_or_their_discovery() {
        let folder = TempDir::in_shared_memory();
        let path = folder.join("profile.xml");
        let list = |addresses| format!("<type>UDPv4</type><interfaceWhiteList>{addresses}</interfaceWhiteList>");
        let only_own = "<useBuiltinTransports>false</useBuiltinTransports>";
        for (transport, settings, expected) in [
            (list("<address> 127.0.0.1 </address><!-- <address>10.0.0.2</address> -->"), only_own, Localhost),
            ("<interfaces><allowlist><interface name='lo'/></allowlist></interfaces>".into(), only_own, Localhost),
            ("<type>SHM</type>".into(), only_own, Localhost),
            (String::new(), "<ignoreParticipantFlags>FILTER_DIFFERENT_HOST</ignoreParticipantFlags>", Localhost),
            (list("<address>127.0.0.1</address><address>10.0.0.2</address>"), only_own, NamedPeers),
            ("<interfaces><blocklist><interface name='eth0'/></blocklist></interfaces>".into(), only_own, NamedPeers),
            (String::new(), "<discoveryProtocol>CLIENT</discoveryProtocol>", NamedPeers),
            (list("<address>127.0.0.1</address>"), "<discoveryProtocol>SIMPLE</discoveryProtocol>", Network),
            ("<type>UDPv4</type>".into(), only_own, Network),
        ] {
            let profile = format!(
                "\u{feff}<?xml version='1.0'?>\r\n<profiles xmlns='http://www.eprosima.com'><transport_descriptors>\
                 <transport_descriptor><transport_id>unused</transport_id><type>TCPv4</type></transport_descriptor>\
                 <transport_descriptor><transport_id>own</transport_id>{transport}</transport_descriptor>\
                 </transport_descriptors><participant profile_name='all' is_default_profile='true'><rtps>\
                 <userTransports><transport_id>own</transport_id></userTransports>{settings}</rtps></participant>\
                 </profiles>"
            );
            std::fs::write(&path, profile).expect("a file");
            let reach = reach_with(FAST_DDS_VARIABLES[1], path.to_str().expect("UTF-8"));
            assert_eq!(reach, expected, "{transport} {settings}");
        }
    }

    #[test]
    fn cyclone_dds_is_limited_by_its_interfaces_or_without_multicast() {
        for (general, expected) in [
            ("<Interfaces><NetworkInterface name='lo' multicast='true'/></Interfaces>", Localhost),
            ("<NetworkInterfaceAddress>127.0.0.1</NetworkInterfaceAddress>", Localhost),
            ("<Interfaces><NetworkInterface name='lo'/><NetworkInterface name='eth0'/></Interfaces>", NamedPeers),
            ("<AllowMulticast>false</AllowMulticast>", NamedPeers),
            ("<Interfaces><NetworkInterface autodetermine='true'/></Interfaces>", Network),
        ] {
            let xml = format!("<CycloneDDS><Domain><General>{general}</General></Domain></CycloneDDS>");
            assert_eq!(reach_with("CYCLONEDDS_URI", &xml), expected, "{general}");
        }
    }
}
