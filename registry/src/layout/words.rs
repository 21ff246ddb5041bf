//! Structs in shared memory that consist only of atomic words. Any bits are valid for them, so a slice of words can be
//! viewed as such a struct.

use shoal_shm::sync::{AtomicU64, Ordering};

/// A type that has the layout of an array of atomic words.
///
/// # Safety
/// The type consists of `AtomicU64`s, without padding. [`words!`] guarantees that.
pub(crate) unsafe trait Words: Sized {
    /// A hash of the names, the order and the sizes of the fields.
    const LAYOUT: u64;

    /// How many words the type has.
    const LEN: usize = size_of::<Self>() / size_of::<AtomicU64>();

    /// Views the first words of a slice as this type. `None` if the slice is too short.
    #[inline(always)]
    fn of(words: &[AtomicU64]) -> Option<&Self> {
        let words = words.get(..Self::LEN)?;
        // SAFETY: both types have the same size, alignment and valid values, and are only accessed atomically.
        Some(unsafe { &*words.as_ptr().cast() })
    }

    #[inline(always)]
    fn words(&self) -> &[AtomicU64] {
        // SAFETY: as in `of`.
        unsafe { std::slice::from_raw_parts(std::ptr::from_ref(self).cast(), Self::LEN) }
    }

    fn clear(&self) {
        for word in self.words() {
            word.store(0, Ordering::Relaxed);
        }
    }
}

// SAFETY: this is one word.
unsafe impl Words for AtomicU64 {
    const LAYOUT: u64 = 1;
}

// SAFETY: an array has no padding.
unsafe impl<T: Words, const N: usize> Words for [T; N] {
    const LAYOUT: u64 = mix(T::LAYOUT, &N.to_le_bytes());
}

/// Adds bytes to an FNV-1a hash.
pub(crate) const fn mix(mut hash: u64, mut bytes: &[u8]) -> u64 {
    while let [first, rest @ ..] = bytes {
        hash = (hash ^ *first as u64).wrapping_mul(0x100_0000_01b3);
        bytes = rest;
    }
    hash
}

/// Declares a `#[repr(C)]` struct whose fields are [`Words`], and implements that trait for it.
macro_rules! words {
    ($(#[$doc:meta])* $vis:vis struct $name:ident { $($(#[$field_doc:meta])* $field_vis:vis $field:ident: $ty:ty,)* }) => {
        $(#[$doc])*
        #[repr(C)]
        $vis struct $name {
            $($(#[$field_doc])* $field_vis $field: $ty,)*
        }

        // SAFETY: `LAYOUT` compiles only if each field is `Words`. So all have one alignment, and there is no padding.
        unsafe impl $crate::layout::words::Words for $name {
            const LAYOUT: u64 = {
                use $crate::layout::words::{Words, mix};
                let mut hash = 0;
                $(hash = mix(mix(hash, stringify!($field).as_bytes()), &<$ty as Words>::LAYOUT.to_le_bytes());)*
                hash
            };
        }
    };
}

pub(crate) use words;

#[cfg(all(test, not(loom)))]
mod tests {
    use super::*;

    words! { struct Pair { first: AtomicU64, second: [AtomicU64; 2], } }
    words! { struct Swapped { second: [AtomicU64; 2], first: AtomicU64, } }
    words! { struct Longer { first: AtomicU64, second: [AtomicU64; 3], } }

    #[test]
    fn a_struct_views_its_words_in_the_order_of_its_fields() {
        let words = [1, 2, 3].map(AtomicU64::new);
        let pair = Pair::of(&words).expect("enough words");
        assert_eq!([&pair.first, &pair.second[1]].map(|word| word.load(Ordering::Relaxed)), [1, 3]);
        assert!(Longer::of(&words).is_none());
    }

    #[test]
    fn another_order_or_size_is_another_layout() {
        assert!(![Swapped::LAYOUT, Longer::LAYOUT].contains(&Pair::LAYOUT));
    }
}
