//! Passes the result of a check on to the robot: to `/diagnostics`, and to a black box. Only for this does `doctor`
//! join the domain.

use super::check::{Figures, Report};
use super::file::Expectations;
use super::reading::OWN_NODE;
use crate::diagnosis::observe::Host;
use crate::format::owner_name;
use crate::place;
use crate::problem::Problem;
use shoal_message::msg::parse_definition;
use shoal_message::{CDR_LITTLE_ENDIAN, CdrCursor, CdrWriter, Scalar};
use shoal_rmw::{
    Client, Context, ContextOptions, Encapsulation, Error, Kind, Node, Outgoing, Publisher, Qos, TypeInfo, Waitable,
    graph, wait,
};
use std::sync::Arc;
use std::time::{Duration, SystemTime};

const TYPE: &str = "diagnostic_msgs/msg/DiagnosticArray";
const DEFINITION: &str = "std_msgs/Header header\ndiagnostic_msgs/DiagnosticStatus[] status
MSG: std_msgs/Header\nbuiltin_interfaces/Time stamp\nstring frame_id
MSG: builtin_interfaces/Time\nint32 sec\nuint32 nanosec
MSG: diagnostic_msgs/DiagnosticStatus
byte level\nstring name\nstring message\nstring hardware_id\ndiagnostic_msgs/KeyValue[] values
MSG: diagnostic_msgs/KeyValue\nstring key\nstring value";

/// The levels of `diagnostic_msgs/DiagnosticStatus`.
const OK: u8 = 0;
const ERROR: u8 = 2;

/// How long a black box may take to answer.
const SAVE_TIMEOUT: Duration = Duration::from_secs(30);

/// The node of `doctor`. It leaves the domain when it is dropped.
pub struct DoctorNode(Arc<Node>);

impl DoctorNode {
    pub fn join(place: &place::Options) -> Result<DoctorNode, Problem> {
        let host = Host::measure(&place.location()?, Duration::ZERO);
        if let Some(domain) = host.preferred_domain(place.domain()).filter(|domain| !domain.is_ours) {
            return Err(Problem::Usage(format!(
                "the nodes of domain {} belong to {}, so they would not see a node of this command: run it like them, \
                 or without --diagnostics and --save-black-box",
                domain.name,
                owner_name(domain.owner)
            )));
        }
        let context = Context::new(ContextOptions::of_tool(place.joinable()?)?)?;
        Ok(DoctorNode(Node::new(&context, OWN_NODE, "/")?))
    }

    /// Without a `hardware_id`, the statuses have the host name.
    pub fn diagnostics(&self, hardware_id: Option<String>) -> Result<Diagnostics, Problem> {
        let host_name = nix::unistd::gethostname().map_err(std::io::Error::from)?;
        let prefix = hardware_id.as_ref().map_or(OWN_NODE.to_owned(), |id| format!("{OWN_NODE} on {id}"));
        let hardware_id = hardware_id.unwrap_or_else(|| host_name.to_string_lossy().into_owned());
        let model = parse_definition(TYPE, DEFINITION).expect("the definition is valid");
        let ty = TypeInfo { name: TYPE.into(), hash: model.hash(), fixed_size: None, loanable_size: None };
        Ok(Diagnostics { publisher: Publisher::new(&self.0, "/diagnostics", ty, Qos::DEFAULT)?, prefix, hardware_id })
    }

    /// Calls the service `snapshot` of the recorder with this full name, and waits for its answer.
    pub fn save_black_box(&self, recorder: &str) -> Result<(), Error> {
        let (context, name) = (self.0.context(), format!("{recorder}/snapshot"));
        let service = graph::entries(context)?.into_iter().find(|it| it.kind == Kind::Service && it.name == name);
        let service = service.ok_or_else(|| Error::Other(format!("no node offers {name}")))?;
        let ty = TypeInfo { name: service.type_name, hash: service.type_hash, fixed_size: None, loanable_size: None };
        let client = Client::new(&self.0, &name, ty, Qos::DEFAULT)?;
        // A request without fields has one byte.
        client.send(&Body(vec![0]))?;
        wait(context, &[Waitable::Client(&client)], &mut [false], Some(SAVE_TIMEOUT))?;
        let mut response = Vec::new();
        if client.take_serialized(&mut response)?.is_none() {
            return Err(Error::Other(format!("{recorder} has not answered")));
        }
        let success = CdrCursor::of_message(&response).and_then(|mut cursor| cursor.bits(Scalar::Bool));
        if success != Some(1) {
            return Err(Error::Other(format!("{recorder} has refused the call; see its log")));
        }
        Ok(())
    }
}

impl Drop for DoctorNode {
    fn drop(&mut self) {
        // A shutdown fails only if the domain's files are damaged, and the process ends anyway.
        let _ = self.0.context().shutdown();
    }
}

pub struct Diagnostics {
    publisher: Arc<Publisher>,
    /// Begins the name of each status. An aggregator keeps one status for each name, whatever its hardware ID.
    prefix: String,
    hardware_id: String,
}

impl Diagnostics {
    /// Publishes a status for each node and interface in the file.
    pub fn publish(&self, expectations: &Expectations, report: &Report) -> Result<(), Problem> {
        let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
        let mut body = CdrWriter::default();
        body.bits(Scalar::Int32, now.as_secs());
        body.bits(Scalar::Uint32, now.subsec_nanos().into());
        body.string("");
        body.length(expectations.ids().count());
        for id in expectations.ids() {
            let own = report.violations.iter().filter(|((of, _), _)| *of == id);
            let texts = Vec::from_iter(own.map(|(_, finding)| finding.what.as_str()));
            let (level, message) =
                if texts.is_empty() { (OK, "as expected".into()) } else { (ERROR, texts.join("; ")) };
            body.bits(Scalar::Byte, level.into());
            body.string(&format!("{}: {} {}", self.prefix, id.0.word(), id.1));
            body.string(&message);
            body.string(&self.hardware_id);
            let values = report.figures.get(&id).map(values).unwrap_or_default();
            body.length(values.len());
            for (key, value) in values {
                body.string(key);
                body.string(&value);
            }
        }
        self.publisher.publish(&Body(body.into_body()))?;
        Ok(())
    }
}

/// The units are in the keys, so that a plot can parse the values.
fn values(figures: &Figures) -> Vec<(&'static str, String)> {
    let seconds = |ns: u64| format!("{:.6}", ns as f64 / 1e9);
    let mut values = vec![("rate_hz", format!("{:.3}", figures.rate)), ("lost", figures.lost.to_string())];
    values.extend(figures.gap.map(|gap| ("gap_s", seconds(gap))));
    values.extend(figures.age.map(|age| ("age_s", seconds(age))));
    values
}

/// A message in little-endian CDR, without its header.
struct Body(Vec<u8>);

impl Outgoing for Body {
    fn size(&self) -> shoal_rmw::Result<usize> {
        Ok(self.0.len())
    }

    fn encapsulation(&self) -> Encapsulation {
        CDR_LITTLE_ENDIAN
    }

    fn write(&self, out: &mut [u8]) -> shoal_rmw::Result<usize> {
        out.copy_from_slice(&self.0);
        Ok(out.len())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_type_has_the_hash_that_ros_gives_it() {
        let hash = parse_definition(TYPE, DEFINITION).expect("a type").hash().to_string();
        assert_eq!(hash, "RIHS01_5a8a36efb05fb25070fa0fb3810290c0e6cd4862b54a8fb975a1ee8dc55a333e");
    }
}
