//! References to entities that cost nothing to copy, and stay safe after the handle is destroyed.
//!
//! A wait needs such a reference for each item that it skips, because another thread may destroy the item's handle
//! meanwhile. A lifecycle node of rclcpp does that with its services when it is dropped. Cloning a `Weak` would touch
//! the idle entity. So each handle has a *place* with a `Weak`, and places are reused instead of freed.

use std::any::Any;
use std::sync::{Arc, Weak};

use shoal_rmw::{ForkSafe, Mutex};

#[derive(Default)]
struct Place {
    /// How many anchors have had this place before.
    generation: u32,
    entity: Option<Weak<dyn Any + Send + Sync>>,
}

static SPARE: ForkSafe<Vec<AnchorRef>> = ForkSafe::new(Vec::new());

/// Refers to an entity for as long as its [`Anchor`] lives.
#[derive(Clone, Copy)]
pub struct AnchorRef {
    place: &'static Mutex<Place>,
    generation: u32,
}

impl AnchorRef {
    /// The entity. `None` if it has ended.
    #[inline(always)]
    pub fn get<T: Any + Send + Sync>(self) -> Option<Arc<T>> {
        let place = self.place.lock();
        let entity = place.entity.as_ref().filter(|_| place.generation == self.generation)?.upgrade()?;
        drop(place);
        entity.downcast().ok()
    }
}

/// Owns a place. In a forked child, the lock of a place may be held for ever. So an anchor never waits for that lock,
/// and gives up a place that is locked.
pub struct Anchor(AnchorRef);

impl Anchor {
    pub(super) fn new(entity: Weak<dyn Any + Send + Sync>) -> Anchor {
        let spare = SPARE.lock().pop();
        if let Some((spare, mut place)) = spare.and_then(|spare| Some((spare, spare.place.try_lock()?))) {
            place.entity = Some(entity);
            return Anchor(spare);
        }
        let place = Box::leak(Box::new(Mutex::new(Place { generation: 0, entity: Some(entity) })));
        Anchor(AnchorRef { place, generation: 0 })
    }

    /// A reference to the entity.
    #[inline]
    pub fn to_ref(&self) -> AnchorRef {
        self.0
    }
}

impl Drop for Anchor {
    fn drop(&mut self) {
        let Some(mut place) = self.0.place.try_lock() else { return };
        let generation = place.generation.wrapping_add(1);
        *place = Place { generation, entity: None };
        drop(place);
        SPARE.lock().push(AnchorRef { generation, ..self.0 });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reference_never_reaches_the_next_entity_of_its_place() {
        let (old, new) = (Arc::new(1u8), Arc::new(2u8));
        let anchor = Anchor::new(Arc::<u8>::downgrade(&old));
        let reference = anchor.to_ref();
        assert_eq!(reference.get(), Some(old.clone()));
        drop(anchor);
        let next = Anchor::new(Arc::<u8>::downgrade(&new));
        assert_eq!((reference.get::<u8>(), next.to_ref().get()), (None, Some(new)));
    }
}
