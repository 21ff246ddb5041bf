//! A hash table keyed by address, in which threads that use different addresses never wait for each other.
//!
//! Each bucket is a linked list that only grows, so a search needs no lock. Freed entries are reused.
//!
//! Relaxed ordering is enough for the keys. They are addresses of messages, and only one thread at a time may change a
//! message. Two threads therefore never add or free the same key at once, and a program that hands a message to another
//! thread synchronizes the two anyway. A mutex protects each value.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use shoal_rmw::{ForkSafe, Mutex};

const BUCKET_BITS: u32 = 10;

/// The address of an entry that is free.
const FREE: usize = 0;

/// Held while a list grows, so that no fork happens then. A forked child would wait forever for a link that a thread of
/// its parent was setting.
static GROWING: ForkSafe<()> = ForkSafe::new(());

type Link<T> = OnceLock<Box<Entry<T>>>;

pub(super) struct ByAddress<T>([Link<T>; 1 << BUCKET_BITS]);

/// Whether any table has ever had an entry. Most programs never add one, and so need not touch the buckets' pages.
static IS_USED: AtomicBool = AtomicBool::new(false);

pub(super) struct Entry<T> {
    address: AtomicUsize,
    pub(super) value: Mutex<T>,
    next: Link<T>,
}

impl<T: Default> ByAddress<T> {
    pub(super) const fn new() -> Self {
        Self([const { OnceLock::new() }; 1 << BUCKET_BITS])
    }

    /// Finds the entry of an address, without a lock.
    #[inline]
    pub(super) fn find(&self, address: *const u8) -> Option<&Entry<T>> {
        if !IS_USED.load(Ordering::Relaxed) {
            return None;
        }
        self.search(address)
    }

    #[inline(never)]
    fn search(&self, address: *const u8) -> Option<&Entry<T>> {
        let mut entries = std::iter::successors(self.bucket(address).get(), |entry| entry.next.get());
        let found = entries.find(|entry| entry.address.load(Ordering::Relaxed) == address.addr());
        // NULL equals `FREE`, and must not match a free entry.
        found.filter(|_| address.addr() != FREE).map(Box::as_ref)
    }

    /// Finds or adds the entry of an address that is not NULL. Allocates only if the bucket has no free entry.
    pub(super) fn find_or_add(&self, address: *const u8) -> &Entry<T> {
        if let Some(known) = self.find(address) {
            return known;
        }
        IS_USED.store(true, Ordering::Relaxed);
        let mut link = self.bucket(address);
        loop {
            let entry = link.get().map_or_else(|| grow(link), Box::as_ref);
            if entry.address.compare_exchange(FREE, address.addr(), Ordering::Relaxed, Ordering::Relaxed).is_ok() {
                return entry;
            }
            link = &entry.next;
        }
    }

    /// Copies the values of all entries, including the free ones. Skips locked entries instead of waiting, because in a
    /// forked child the thread that holds the lock does not exist.
    pub(super) fn values(&self) -> Vec<T>
    where
        T: Clone,
    {
        if !IS_USED.load(Ordering::Relaxed) {
            return Vec::new();
        }
        // Exclude other calls of this function, whose locks on the entries would make this call skip them.
        let _alone = GROWING.lock();
        let entries = self.0.iter().flat_map(|first| std::iter::successors(first.get(), |entry| entry.next.get()));
        entries.filter_map(|entry| Some(entry.value.try_lock()?.clone())).collect()
    }

    fn bucket(&self, address: *const u8) -> &Link<T> {
        // Fibonacci hashing: the high bits of the product depend on all bits of the address.
        &self.0[((address.addr() as u64).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> (u64::BITS - BUCKET_BITS)) as usize]
    }
}

impl<T> Entry<T> {
    /// Frees the entry for another address. The caller has reset the value to its default.
    pub(super) fn free(&self) {
        self.address.store(FREE, Ordering::Relaxed);
    }
}

#[cold]
fn grow<T: Default>(link: &Link<T>) -> &Entry<T> {
    let new = Box::new(Entry { address: AtomicUsize::new(FREE), value: Mutex::default(), next: OnceLock::new() });
    let _growing = GROWING.lock();
    link.get_or_init(|| new)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn threads_that_share_buckets_find_only_their_own_values() {
        let table = ByAddress::<usize>::new();
        let play = |thread: usize| {
            let addresses = (1..=3000).map(|number| std::ptr::without_provenance::<u8>(64 * number + 8 * thread));
            for _ in 0..3 {
                for address in addresses.clone() {
                    assert!(table.find(address).is_none());
                    assert_eq!(std::mem::replace(&mut *table.find_or_add(address).value.lock(), address.addr()), 0);
                }
                for address in addresses.clone() {
                    let entry = table.find(address).expect("it was added");
                    assert_eq!(std::mem::take(&mut *entry.value.lock()), address.addr());
                    entry.free();
                }
            }
        };
        std::thread::scope(|scope| {
            for thread in 0..3 {
                scope.spawn(move || play(thread));
            }
        });
        assert!(table.find(std::ptr::null()).is_none(), "NULL is no free entry");
    }

    #[test]
    fn an_entry_that_was_freed_is_used_again() {
        let (table, address) = (ByAddress::<()>::new(), std::ptr::without_provenance(64));
        let first = table.find_or_add(address);
        first.free();
        assert!(std::ptr::eq(first, table.find_or_add(address)));
    }
}
