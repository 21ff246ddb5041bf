//! The arrays of one message that lie in shared memory.

use std::sync::{Arc, OnceLock};

use shoal_rmw::cdr::Placed;
use shoal_rmw::Held;

use super::room::Room;
use crate::typesupport::{MessageType, Named};

/// Arrays of one message, and what keeps their memory. Dropping this gives the memory back.
pub struct Arrays {
    message_type: Arc<MessageType>,
    placed: Vec<Placed>,
    named: OnceLock<Vec<Named>>,
    memory: Memory,
}

/// What keeps the memory of the arrays.
enum Memory {
    /// A publisher wrote them. They stay as they are.
    Received(#[expect(dead_code, reason = "dropped to give the memory back")] Held),
    /// The user writes an array, to publish it from there.
    Lent(Room),
}

impl Arrays {
    /// Arrays that a take has left in place.
    pub fn received(message_type: &Arc<MessageType>, placed: Vec<Placed>, held: Held) -> Arc<Arrays> {
        Arrays::new(message_type, placed, Memory::Received(held))
    }

    /// An array that the user writes.
    pub fn lent(message_type: &Arc<MessageType>, placed: Placed, room: Room) -> Arc<Arrays> {
        Arrays::new(message_type, vec![placed], Memory::Lent(room))
    }

    fn new(message_type: &Arc<MessageType>, placed: Vec<Placed>, memory: Memory) -> Arc<Arrays> {
        Arc::new(Arrays { message_type: message_type.clone(), placed, named: OnceLock::new(), memory })
    }

    /// The arrays, with the path of each.
    ///
    /// # Safety
    /// `message` is the one that has them, and nobody writes to it during the call.
    pub unsafe fn named(&self, message: *const u8) -> impl Iterator<Item = (&Placed, &Named)> {
        // SAFETY: the caller's promise.
        let named = self.named.get_or_init(|| unsafe { self.message_type.paths(message, &self.placed) });
        self.placed.iter().zip(named)
    }

    /// The arrays, in the order of the fields.
    pub fn placed(&self) -> &[Placed] {
        &self.placed
    }

    /// The memory that a publisher has lent for one array, with that array.
    pub fn room(&self) -> Option<(&Room, &Placed)> {
        match &self.memory {
            Memory::Received(_) => None,
            Memory::Lent(room) => Some((room, self.placed.first()?)),
        }
    }

    /// Makes the arrays empty in their message.
    ///
    /// # Safety
    /// The message exists, and nobody else uses it during the call.
    pub unsafe fn empty(&self) {
        // SAFETY: the caller's promise.
        self.placed.iter().for_each(|placed| unsafe { placed.empty() });
    }
}
