//! A process on another computer that speaks as `rmw_zenoh_cpp` does.

use crate::common::bytes_type;
use parking_lot::Mutex;
use shoal_bridge::format::attachment::Attachment;
use shoal_bridge::format::frame::Site;
use shoal_bridge::format::names::data_key;
use shoal_bridge::format::token::{self, EndpointToken, NodeToken, Token};
use shoal_rmw::{Durability, Gid, Kind, Qos, Reliability, TypeHash};
use shoal_test_support::patience;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, mpsc};
use std::time::Duration;
use zenoh::liveliness::LivelinessToken;
use zenoh::sample::Sample;
use zenoh::{Config, Session, Wait};
use zenoh_ext::{
    AdvancedPublisher, AdvancedPublisherBuilderExt, AdvancedSubscriber, AdvancedSubscriberBuilderExt, CacheConfig,
    HistoryConfig, MissDetectionConfig, RecoveryConfig,
};

/// What stands before the body of a message: CDR, little endian.
const HEADER: [u8; 4] = [0, 1, 0, 0];

/// A session with one node, `/far`.
pub struct Peer {
    pub session: Session,
    /// Of the type of its endpoints.
    pub hash: TypeHash,
    next: AtomicU32,
}

pub struct Talker {
    publisher: AdvancedPublisher<'static>,
    pub gid: Gid,
    sequence: i64,
    _token: LivelinessToken,
}

/// What came: the attachment, and the body of the message.
pub type Heard = Arc<Mutex<Vec<(Attachment, Vec<u8>)>>>;

pub struct Listener {
    pub heard: Heard,
    _subscriber: AdvancedSubscriber<()>,
    _token: LivelinessToken,
}

impl Peer {
    /// Listens at a loopback endpoint, with scouting off.
    pub fn listen(endpoint: &str) -> Peer {
        Self::open(&[endpoint], &[], false)
    }

    /// Connects to a loopback endpoint, with scouting off.
    pub fn connect(endpoint: &str) -> Peer {
        Self::open(&[], &[endpoint], false)
    }

    /// With `gossip`, the peer reports the addresses on which it listens.
    ///
    /// The session has 60 s to send one message, as a node on `rmw_zenoh_cpp` has. With Zenoh's default of 5 s, it
    /// would close its link in the middle of a long message on a busy machine.
    pub fn open(listen: &[&str], connect: &[&str], gossip: bool) -> Peer {
        let config = format!(
            r#"{{
                mode: "router",
                listen: {{ endpoints: {listen:?} }},
                connect: {{ endpoints: {connect:?} }},
                scouting: {{
                    delay: 0,
                    multicast: {{ enabled: false }},
                    gossip: {{ enabled: {gossip}, autoconnect: [] }},
                }},
                timestamping: {{ enabled: true }},
                transport: {{ link: {{ tx: {{ queue: {{
                    congestion_control: {{ block: {{ wait_before_close: 60000000 }} }},
                }} }} }} }},
            }}"#
        );
        let session = zenoh::open(Config::from_json5(&config).expect("a configuration")).wait().expect("a session");
        Peer { session, hash: bytes_type().hash, next: AtomicU32::new(1) }
    }

    pub fn key(&self, name: &str) -> String {
        data_key(0, name, &bytes_type().name, &self.hash)
    }

    /// Shows an endpoint of the node, and returns its token and GID.
    pub fn show(&self, kind: Kind, name: &str, qos: Qos) -> (LivelinessToken, Gid) {
        let key = self.token(None, kind, name, qos);
        (self.declare(&key), token::gid(&key))
    }

    pub fn declare(&self, token: &str) -> LivelinessToken {
        self.session.liveliness().declare_token(token.to_owned()).wait().expect("a token")
    }

    /// The token of a new endpoint. With a `site`, the endpoint seems to be behind a bridge.
    pub fn token(&self, site: Option<Site>, kind: Kind, name: &str, qos: Qos) -> String {
        let id = self.next.fetch_add(1, Ordering::Relaxed).to_string();
        let node = NodeToken {
            domain: 0,
            session: self.session.zid().to_string(),
            id: "0".into(),
            enclave: "/".into(),
            namespace: "/".into(),
            name: "far".into(),
            site,
        };
        let ty = bytes_type();
        let endpoint = EndpointToken { id, kind, name: name.into(), type_name: ty.name, type_hash: self.hash, qos };
        Token { node, endpoint: Some(endpoint) }.to_key()
    }

    /// Whether the peer has the token of an endpoint of this topic.
    pub fn knows(&self, topic: &str) -> bool {
        let tokens = format!("@ros2_lv/**/{}/**", topic.replace('/', "%"));
        let replies = self.session.liveliness().get(tokens).wait().expect("a query");
        replies.iter().any(|reply| reply.result().is_ok())
    }

    pub fn talker(&self, topic: &str, qos: Qos) -> Talker {
        let builder = self.session.declare_publisher(self.key(topic));
        let publisher = if qos.durability == Durability::TransientLocal {
            let kept = builder.cache(CacheConfig::default().max_samples(qos.depth as usize)).publisher_detection();
            let heartbeat = MissDetectionConfig::default().sporadic_heartbeat(Duration::from_millis(500));
            kept.sample_miss_detection(heartbeat).wait()
        } else {
            builder.advanced().wait()
        };
        let (token, gid) = self.show(Kind::Publisher, topic, qos);
        Talker { publisher: publisher.expect("a publisher"), gid, sequence: 0, _token: token }
    }

    pub fn listener(&self, topic: &str, qos: Qos) -> Listener {
        let heard = Heard::default();
        let hearing = heard.clone();
        let on_frame = move |sample: Sample| {
            let attachment = Attachment::of(sample.attachment()).expect("each message says who sent it");
            let payload = sample.payload().to_bytes();
            assert_eq!(payload[..4], HEADER);
            hearing.lock().push((attachment, payload[4..].to_vec()));
        };
        let builder = self.session.declare_subscriber(self.key(topic)).callback(on_frame).advanced();
        let subscriber = if qos.durability == Durability::TransientLocal {
            let history = HistoryConfig::default().detect_late_publishers().max_samples(qos.depth as usize);
            let latched = builder.history(history).subscriber_detection();
            match qos.reliability {
                Reliability::Reliable => latched.recovery(RecoveryConfig::default().heartbeat()).wait(),
                Reliability::BestEffort => latched.wait(),
            }
        } else {
            builder.wait()
        };
        let (token, _) = self.show(Kind::Subscription, topic, qos);
        Listener { heard, _subscriber: subscriber.expect("a subscriber"), _token: token }
    }
}

impl Talker {
    /// Whether the peer knows of a subscriber. Until then, what it says goes nowhere.
    pub fn is_heard(&self) -> bool {
        self.publisher.matching_status().wait().expect("a status").matching()
    }

    pub fn say(&mut self, body: &[u8]) {
        self.say_at(1_001 + self.sequence, body);
    }

    pub fn say_at(&mut self, source_timestamp: i64, body: &[u8]) {
        self.sequence += 1;
        let attachment = Attachment { sequence: self.sequence, source_timestamp, gid: self.gid };
        let payload = [&HEADER, body].concat();
        self.publisher.put(payload).attachment(attachment.to_bytes()).wait().expect("it is sent");
    }
}

impl Listener {
    /// The bodies that came up to now.
    pub fn bodies(&self) -> Vec<Vec<u8>> {
        self.heard.lock().iter().map(|(_, body)| body.clone()).collect()
    }
}

/// Answers each request with the same body, behind a first byte of its own.
pub struct Server {
    _queryable: zenoh::query::Queryable<()>,
    _token: LivelinessToken,
}

/// Asks a service.
pub struct Caller {
    session: Session,
    key: String,
    gid: Gid,
    sequence: i64,
    _token: LivelinessToken,
}

impl Peer {
    pub fn server(&self, service: &str, first: u8) -> Server {
        let own_key = self.key(service);
        let answer = move |query: zenoh::query::Query| {
            let attachment = Attachment::of(query.attachment()).expect("each request says who asks");
            let request = query.payload().expect("a request").to_bytes();
            let response = [&HEADER[..], &[first], &request[4..]].concat();
            query.reply(&own_key, response).attachment(attachment.to_bytes()).wait().expect("it is sent");
        };
        // Answer in a separate thread, as a node does. Zenoh's thread reads nothing while it sends a long response, and
        // then takes the link for dead.
        let (sender, requests) = mpsc::channel();
        std::thread::spawn(move || requests.into_iter().for_each(answer));
        let on_request = move |query| sender.send(query).expect("the thread has not panicked");
        let queryable = self.session.declare_queryable(self.key(service)).complete(true).callback(on_request).wait();
        let (token, _) = self.show(Kind::Service, service, Qos::default());
        Server { _queryable: queryable.expect("a queryable"), _token: token }
    }

    pub fn caller(&self, service: &str) -> Caller {
        let (token, gid) = self.show(Kind::Client, service, Qos::default());
        Caller { session: self.session.clone(), key: self.key(service), gid, sequence: 0, _token: token }
    }
}

impl Caller {
    /// Sends a request. What comes back: the bodies of all answers.
    pub fn call(&mut self, body: &[u8]) -> Vec<Vec<u8>> {
        self.sequence += 1;
        let attachment = Attachment { sequence: self.sequence, source_timestamp: 1, gid: self.gid };
        let replies = self
            .session
            .get(&self.key)
            .payload([&HEADER, body].concat())
            .attachment(attachment.to_bytes())
            .target(zenoh::query::QueryTarget::AllComplete)
            .consolidation(zenoh::query::ConsolidationMode::None)
            .timeout(patience())
            .wait()
            .expect("it is sent");
        let bodies = replies.iter().map(|reply| {
            let response = reply.into_result().expect("no time-out");
            let answered = Attachment::of(response.attachment()).expect("each response says whom it answers");
            assert_eq!((answered.sequence, answered.gid), (self.sequence, self.gid));
            response.payload().to_bytes()[4..].to_vec()
        });
        bodies.collect()
    }
}
