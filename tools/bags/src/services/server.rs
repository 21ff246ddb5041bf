//! The thread that answers rosbag2's control services, such as `pause`, for the recorder and the player.

use super::interfaces::{self, Fields, Layout};
use crate::topic::Serialized;
use shoal_rmw::{Error, GuardCondition, Node, Qos, Result, Service, TypeInfo, Waitable, wait};
use std::sync::Arc;
use std::thread::JoinHandle;

/// One control service. `C` is the state that its handler uses.
pub(crate) struct Call<C> {
    /// The last part of the service name, such as `set_rate`. The type name is the same in camel case: `SetRate`.
    pub(crate) name: &'static str,
    /// The request fields that `answer` supports. A request that sets any other field is refused.
    pub(crate) fields: &'static [&'static str],
    /// The handler. It returns the response once the request has taken effect.
    pub(crate) answer: fn(&C, &Fields) -> Fields,
}

/// Serves requests until it is dropped. Dropping it waits for a running handler.
pub(crate) struct Server {
    stop: Arc<GuardCondition>,
    thread: Option<JoinHandle<()>>,
}

struct Offered<C: 'static> {
    call: &'static Call<C>,
    service: Arc<Service>,
    request: Layout,
    response: Layout,
}

impl Server {
    /// Offers the services `/OWNER/NAME`.
    pub(crate) fn start<C: Send>(
        node: &Arc<Node>,
        owner: &str,
        calls: &'static [Call<C>],
        control: C,
    ) -> Result<Server> {
        let offered = calls.iter().map(|call| Offered::new(node, owner, call)).collect::<Result<Vec<_>>>()?;
        let context = node.context().clone();
        let stop = GuardCondition::new(&context);
        let stopped = stop.clone();
        let serve = move || {
            let services = offered.iter().map(|one| Waitable::Service(&one.service));
            let items: Vec<_> = [Waitable::Guard(&stopped)].into_iter().chain(services).collect();
            let mut ready = vec![false; items.len()];
            while wait(&context, &items, &mut ready, None).is_ok() && !ready[0] {
                for one in &offered {
                    one.answer(&control);
                }
            }
        };
        let thread = std::thread::Builder::new().name("services".into()).spawn(serve);
        let thread =
            thread.map_err(|error| Error::Other(format!("no thread for the services can be started: {error}")))?;
        Ok(Server { stop, thread: Some(thread) })
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.stop.trigger();
        // If the thread panicked, the panic hook has already printed the message.
        let _ = self.thread.take().map(JoinHandle::join);
    }
}

impl<C> Offered<C> {
    fn new(node: &Arc<Node>, owner: &str, call: &'static Call<C>) -> Result<Offered<C>> {
        let short: String = call.name.split('_').map(|word| word[..1].to_uppercase() + &word[1..]).collect();
        let unknown =
            || Error::Other(format!("the installed type rosbag2_interfaces/srv/{short} is too new for shoal"));
        let model = interfaces::model(&short).ok_or_else(unknown)?;
        let layout = |part| Layout::of(&model, &format!("{}_{part}", model.name())).ok_or_else(unknown);
        let (request, response) = (layout("Request")?, layout("Response")?);
        let ty = TypeInfo { name: model.name().to_owned(), hash: model.hash(), fixed_size: None, loanable_size: None };
        let service = Service::new(node, &format!("/{owner}/{}", call.name), ty, Qos::default())?;
        Ok(Offered { call, service, request, response })
    }

    /// Answers the next request, if there is one.
    fn answer(&self, control: &C) {
        let mut request = Vec::new();
        let Ok(Some(asked)) = self.service.take_serialized(&mut request) else { return };
        let refused = |reason| Fields::outcome(Err(reason));
        let response = match self.request.read(&request) {
            None => refused("the request cannot be read".into()),
            Some(request) => match request.other_than(self.call.fields) {
                Some(field) => refused(format!("shoal does not support the field {field}; leave it empty")),
                None => (self.call.answer)(control, &request),
            },
        };
        // If there is no memory for the response, the client times out, as with any server.
        let _ = self.service.respond(asked.client, asked.sequence, &Serialized(&self.response.write(&response)));
    }
}
