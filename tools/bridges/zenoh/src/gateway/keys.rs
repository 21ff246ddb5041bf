//! Tracks what the two sides of one link have declared in Zenoh, and checks the peer against its quotas.
//!
//! Zenoh gives each key a 16-bit number on each link, and frees neither before the link ends. So the gateway reconnects
//! when a link has far more keys than at the end of its startup, when both sides had made their initial declarations.

use crate::format::frame::{Site, is_address, parse_bridge_token};
use crate::format::token::is_token;
use parking_lot::Mutex;
use shoal_bridge_core::options::Quotas;
use shoal_bridge_core::rejections::Excess;
use shoal_bridge_core::rule::Direction;
use std::borrow::Cow;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use zenoh_protocol::core::WireExpr;
use zenoh_protocol::network::{DeclareBody, Mapping};

/// The limits for a key's parts (separated by `/`) and wildcards. Zenoh walks the parts recursively, and tries every
/// way to match the wildcards.
const MAX_PARTS: usize = 256;
const MAX_WILDCARDS: usize = 16;

/// How many declarations a peer may make for each entity of its quota, besides the entity's token. An endpoint may
/// declare the key of its token, the key of its topic or service, and a subscriber or a queryable.
const DECLARATIONS_OF_AN_ENTITY: usize = 4;

/// How many different sites a peer may announce on one link.
const MAX_SITES: usize = 1 << 16;

/// A link has too many keys at twice its initial number, plus this many.
const MAX_EXTRA_KEYS: usize = 20_000;

/// Zenoh hangs when it runs out of key numbers. At this many keys the gateway reconnects, unless it began with more.
const RECONNECT_AT_KEYS: usize = 60_000;
/// At this many keys, the peer's new keys are refused.
const REFUSE_AT_KEYS: usize = 63_000;
/// Beyond this many keys, the link is always closed.
const CLOSE_AT_KEYS: usize = 65_000;

/// The declarations of one link.
pub(super) struct Keys {
    quotas: Quotas,
    /// The declared keys, by the direction of their declaration and their number.
    declared: HashMap<(Direction, u16), Box<str>>,
    /// The tokens of the peer's nodes and endpoints, by their [`identity`].
    entities: HashSet<u64>,
    /// The sites whose bridges the peer has announced. A site stays after its bridge has gone, because its entities
    /// stay for a while, too.
    pub(super) sites: Arc<Mutex<HashSet<Site>>>,
    /// The number of the peer's other declarations that it has not withdrawn.
    others: usize,
    /// How many keys were declared at the end of the startup. `None` until then.
    initial_keys: Option<usize>,
    /// An entity was refused.
    was_full: bool,
}

/// Identifies a token. A router identifies a token by its key, and declares it again when the token's computer returns.
/// Other peers identify it by a number.
fn identity(number: u32, key: &str) -> u64 {
    match number {
        0 => xxhash_rust::xxh3::xxh3_64(key.as_bytes()),
        number => number.into(),
    }
}

impl Keys {
    pub(super) fn new(quotas: Quotas) -> Self {
        Self {
            quotas,
            declared: HashMap::new(),
            entities: HashSet::new(),
            sites: Arc::default(),
            others: 0,
            initial_keys: None,
            was_full: false,
        }
    }

    /// Expands an abbreviated key. `None`: its number refers to a key that was refused, or never declared.
    pub(super) fn resolve<'a>(&'a self, direction: Direction, key: &'a WireExpr<'_>) -> Option<Cow<'a, str>> {
        if key.scope == 0 {
            return Some(Cow::Borrowed(&key.suffix));
        }
        let side = if key.mapping == Mapping::Sender { direction } else { direction.reversed() };
        let prefix = self.declared.get(&(side, key.scope))?;
        Some(if key.suffix.is_empty() { Cow::Borrowed(prefix) } else { format!("{prefix}{}", key.suffix).into() })
    }

    /// Checks a key that comes from the peer.
    pub(super) fn check(&self, key: &str) -> Result<(), Excess> {
        let count = |wanted| key.bytes().filter(|byte| *byte == wanted).count();
        if key.len() > self.quotas.name || count(b'/') >= MAX_PARTS || count(b'*') > MAX_WILDCARDS {
            return Err(Excess::Name);
        }
        Ok(())
    }

    /// Counts a declaration that is about to pass. `key`: its whole key.
    pub(super) fn record(&mut self, direction: Direction, declaration: &DeclareBody, key: &str) -> Result<(), Excess> {
        if direction == Direction::In {
            self.count(declaration, key)?;
        }
        match declaration {
            DeclareBody::DeclareKeyExpr(new) => {
                self.declared.insert((direction, new.id), key.into());
            }
            DeclareBody::UndeclareKeyExpr(old) => {
                self.declared.remove(&(direction, old.id));
            }
            _ => {}
        }
        Ok(())
    }

    /// Counts an interest (the peer's request to be sent declarations) as one declaration, because Zenoh stores it.
    /// With `is_kept` false, counts the end of an interest.
    pub(super) fn record_interest(&mut self, is_kept: bool) -> Result<(), Excess> {
        let most = self.max_others();
        adjust_count(&mut self.others, is_kept, most)
    }

    fn max_others(&self) -> usize {
        self.quotas.entities.saturating_mul(DECLARATIONS_OF_AN_ENTITY).saturating_add(RECONNECT_AT_KEYS)
    }

    fn count(&mut self, declaration: &DeclareBody, key: &str) -> Result<(), Excess> {
        use DeclareBody::*;
        let is_full = self.entities.len() >= self.quotas.entities;
        let limit = self.max_others();
        match declaration {
            DeclareToken(token) if is_token(key) => {
                let fits = !is_full || self.entities.contains(&identity(token.id, key));
                self.was_full |= !fits;
                if !fits {
                    return Err(Excess::Entities);
                }
                self.entities.insert(identity(token.id, key));
                Ok(())
            }
            UndeclareToken(token) if self.entities.remove(&identity(token.id, key)) || is_token(key) => Ok(()),
            // Refuse the key of a token that will be refused itself, and any key once key numbers are running out.
            DeclareKeyExpr(_) if (is_full && is_token(key)) || self.declared.len() >= REFUSE_AT_KEYS => {
                self.was_full |= is_full;
                Err(Excess::Entities)
            }
            DeclareToken(_) => self.record_site(key).and_then(|()| adjust_count(&mut self.others, true, limit)),
            DeclareKeyExpr(_) | DeclareSubscriber(_) | DeclareQueryable(_) => {
                adjust_count(&mut self.others, true, limit)
            }
            UndeclareKeyExpr(_) | UndeclareSubscriber(_) | UndeclareQueryable(_) | UndeclareToken(_) => {
                adjust_count(&mut self.others, false, limit)
            }
            DeclareFinal(_) => Ok(()),
        }
    }

    /// Remembers the site, if the token is that of a bridge.
    fn record_site(&self, key: &str) -> Result<(), Excess> {
        let Some(site) = site_of_token(key) else { return Ok(()) };
        let sites = &mut *self.sites.lock();
        if sites.len() >= MAX_SITES && !sites.contains(&site) {
            return Err(Excess::Entities);
        }
        sites.insert(site);
        Ok(())
    }

    /// Records that the initial declarations of both sides are complete. Only the first call has an effect.
    pub(super) fn end_startup(&mut self) {
        self.initial_keys.get_or_insert(self.declared.len());
    }

    pub(super) fn is_past_startup(&self) -> bool {
        self.initial_keys.is_some()
    }

    /// Whether Zenoh probably keeps many keys for this link that are no longer used.
    pub(super) fn has_too_many_keys(&self) -> bool {
        let most = |first: usize| (2 * first + MAX_EXTRA_KEYS).min(RECONNECT_AT_KEYS.max(first + MAX_EXTRA_KEYS / 20));
        self.declared.len() > self.initial_keys.map_or(usize::MAX, most).min(CLOSE_AT_KEYS)
    }

    /// Whether entities were refused, and at most half of the quota is in use now.
    pub(super) fn has_room_again(&self) -> bool {
        self.was_full && self.entities.len() <= self.quotas.entities / 2
    }
}

/// The site of a bridge. `None`: the liveliness token is not that of a bridge.
pub(super) fn site_of_token(key: &str) -> Option<Site> {
    let (_, site, _) = parse_bridge_token(key)?;
    is_address(key).then_some(site)
}

fn adjust_count(count: &mut usize, is_up: bool, most: usize) -> Result<(), Excess> {
    if !is_up {
        *count = count.saturating_sub(1);
    } else if *count >= most {
        return Err(Excess::Entities);
    } else {
        *count += 1;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use zenoh_protocol::network::declare::common::ext::WireExprType;
    use zenoh_protocol::network::{DeclareKeyExpr, DeclareToken, UndeclareToken};

    fn key(id: u16) -> DeclareBody {
        DeclareBody::DeclareKeyExpr(DeclareKeyExpr { id, wire_expr: WireExpr::empty() })
    }

    fn token() -> DeclareBody {
        DeclareBody::DeclareToken(DeclareToken { id: 0, wire_expr: WireExpr::empty() })
    }

    fn withdrawn() -> DeclareBody {
        DeclareBody::UndeclareToken(UndeclareToken { id: 0, ext_wire_expr: WireExprType::null() })
    }

    #[test]
    fn each_side_has_its_own_numbers_for_keys() {
        let mut keys = Keys::new(Quotas::default());
        keys.record(Direction::In, &key(1), "theirs").expect("there is room");
        keys.record(Direction::Out, &key(1), "ours").expect("there is room");
        let resolve = |scope, mapping| {
            keys.resolve(Direction::In, &WireExpr { scope, suffix: "/x".into(), mapping }).map(Cow::into_owned)
        };
        assert_eq!(resolve(1, Mapping::Sender).as_deref(), Some("theirs/x"));
        assert_eq!(resolve(1, Mapping::Receiver).as_deref(), Some("ours/x"));
        assert_eq!(resolve(2, Mapping::Sender), None);
    }

    #[test]
    fn an_entity_counts_once_and_makes_room_when_it_goes() {
        let mut keys = Keys::new(Quotas { entities: 1, ..Quotas::default() });
        let steps = [
            (token(), "a"),
            (token(), "a"),
            (token(), "b"),
            (withdrawn(), "b"),
            (token(), "c"),
            (withdrawn(), "a"),
            (token(), "c"),
        ];
        let passes = steps.map(|(body, name)| keys.record(Direction::In, &body, &format!("@ros2_lv/{name}")).is_ok());
        assert_eq!(passes, [true, true, false, true, false, true, true]);
        assert_eq!(keys.record(Direction::Out, &token(), "@ros2_lv/d"), Ok(()), "the own side has no quota");
        let bridge = crate::format::frame::bridge_token(0, 1, 2, "robot");
        assert_eq!(keys.record(Direction::In, &token(), &bridge), Ok(()), "a bridge is no entity");
    }

    #[test]
    fn a_link_has_too_many_keys_before_zenoh_has_no_number_left() {
        for (first, limit) in [(1000, 22_001), (40_000, 60_001), (u16::MAX, 65_001)] {
            let mut keys = Keys::new(Quotas::default());
            let is_over_limit = |id: &u16| {
                keys.record(Direction::Out, &key(*id), "k").expect("the own side has no quota");
                if *id == first {
                    keys.end_startup();
                }
                keys.has_too_many_keys()
            };
            assert_eq!((1..=u16::MAX).find(is_over_limit), Some(limit));
        }
    }
}
