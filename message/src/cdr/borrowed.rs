//! Arrays whose elements are stored outside their message's own memory, for zero-copy.
//!
//! Each container (a C sequence or `std::vector`) consists of three pointer-sized words: data, size and capacity.
//! [`BorrowedArray`] makes these words point to an array that the container does not own, and later restores the
//! container's own memory. That memory is neither used nor freed meanwhile.
//!
//! [`ArrayFiller`] is the hook through which the decoder borrows or moves long arrays instead of copying them.

use std::ffi::c_void;

/// What the three words of a container mean.
#[derive(Clone, Copy, Debug)]
pub enum ContainerLayout {
    /// A C sequence: a pointer, the number of elements, and the capacity in elements.
    CSequence,
    /// A `std::vector`: pointers to the first element, past the last element, and past the allocation.
    StdVector,
    /// A `rosidl::Buffer`, or a sequence that may hold one. The function returns the address of the inner container,
    /// which has the given layout, or NULL if the elements are on a device. It does not throw.
    InBuffer(&'static ContainerLayout, unsafe extern "C" fn(*mut c_void) -> *mut c_void),
}

impl ContainerLayout {
    /// Whether the container's three words are accessible now. They are not if the container's elements are in the
    /// memory of a device, such as a GPU.
    ///
    /// # Safety
    /// `container` is an initialised container of this kind.
    pub unsafe fn is_accessible(self, container: *mut u8) -> bool {
        // SAFETY: the caller upholds the contract in this function's `# Safety` section.
        !unsafe { self.find(container) }.0.is_null()
    }

    /// The address of the three words, and whether all of them are pointers, as in a `std::vector`.
    ///
    /// # Safety
    /// As for [`is_accessible`](Self::is_accessible).
    pub(super) unsafe fn find(self, container: *mut u8) -> (*mut [*mut u8; 3], bool) {
        match self {
            ContainerLayout::CSequence => (container.cast(), false),
            ContainerLayout::StdVector => (container.cast(), true),
            // SAFETY: the caller upholds the contract in this function's `# Safety` section.
            ContainerLayout::InBuffer(inner, find) => unsafe { inner.find(find(container.cast()).cast()) },
        }
    }
}

/// A container whose elements are in memory that it does not own.
#[derive(Debug)]
pub struct BorrowedArray {
    container: *const u8,
    words: *mut [*mut u8; 3],
    are_addresses: bool,
    first: *mut u8,
    len: usize,
    saved_words: [*mut u8; 3],
}

// SAFETY: the addresses do not depend on the thread, and only unsafe methods access the memory behind them.
unsafe impl Send for BorrowedArray {}
// SAFETY: as for Send; nothing changes through a shared reference.
unsafe impl Sync for BorrowedArray {}

impl BorrowedArray {
    /// Makes a container point to `len` elements of `width` bytes that begin at `first`.
    ///
    /// # Safety
    /// `container` is an initialised container of numbers of this width, whose words are
    /// [accessible](ContainerLayout::is_accessible). Nobody else uses it during the call. Until [`empty`](Self::empty) or
    /// [`restore`](Self::restore) nobody changes or destroys it, and nobody uses its elements unless they are valid at
    /// `first`.
    pub unsafe fn new(
        container: *mut u8,
        layout: ContainerLayout,
        first: *mut u8,
        len: usize,
        width: usize,
    ) -> BorrowedArray {
        // SAFETY: the caller upholds the contract in this function's `# Safety` section.
        let (words, are_addresses) = unsafe { layout.find(container) };
        let end = if are_addresses { first.wrapping_add(len * width) } else { std::ptr::without_provenance_mut(len) };
        // SAFETY: the caller's promise. A container has at least three words.
        let saved_words = unsafe {
            let saved_words = words.read_unaligned();
            words.write_unaligned([first, end, end]);
            saved_words
        };
        BorrowedArray { container, words, are_addresses, first, len, saved_words }
    }

    /// Gives the container its own memory back, without elements, if it still points to the borrowed array.
    ///
    /// # Safety
    /// The container still exists, and nobody else uses it during the call.
    pub unsafe fn empty(&self) {
        let [first, _, limit] = self.saved_words;
        let empty = [first, if self.are_addresses { first } else { std::ptr::null_mut() }, limit];
        // SAFETY: the caller upholds the contract in this function's `# Safety` section.
        unsafe {
            if self.words.read_unaligned()[0] == self.first {
                self.words.write_unaligned(empty);
            }
        }
    }

    /// Restores the container's own memory and its earlier elements.
    ///
    /// # Safety
    /// As for [`empty`](Self::empty). Nobody has changed the container since.
    pub unsafe fn restore(&self) {
        // SAFETY: the caller upholds the contract in this function's `# Safety` section.
        unsafe { self.words.write_unaligned(self.saved_words) };
    }

    /// The address of the container.
    pub fn container(&self) -> *const u8 {
        self.container
    }

    /// The address of the first element.
    pub fn first(&self) -> *mut u8 {
        self.first
    }

    /// The number of elements.
    #[expect(clippy::len_without_is_empty, reason = "it is no container, but describes one")]
    pub fn len(&self) -> usize {
        self.len
    }
}

/// A sequence of numbers that is being decoded, and whose container is [accessible](ContainerLayout::is_accessible).
pub(super) struct LongArray {
    pub(super) container: *mut u8,
    pub(super) layout: ContainerLayout,
    /// The first element in the body.
    pub(super) from: *const u8,
    pub(super) len: usize,
    pub(super) width: usize,
}

/// Fills some sequences of numbers in another way than by a copy from the body.
pub(super) trait ArrayFiller {
    /// Whether an array of this many bytes may be filled in another way.
    fn wants(&self, bytes: usize) -> bool;

    /// Gives the container the array's elements. False: the container is unchanged, and the caller copies them.
    ///
    /// # Safety
    /// The array describes an initialised container that nobody else uses, and readable elements.
    unsafe fn fill(&mut self, array: LongArray) -> bool;
}

/// The filler of an ordinary decode, which declines every array.
pub(super) struct CopyAll;

impl ArrayFiller for CopyAll {
    #[inline]
    fn wants(&self, _: usize) -> bool {
        false
    }

    unsafe fn fill(&mut self, _: LongArray) -> bool {
        false
    }
}
