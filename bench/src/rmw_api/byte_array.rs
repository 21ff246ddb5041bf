//! A message of bytes that can be accessed without introspection, so that a measured loop does not pay for that.

use super::{Error, Message, MessageType, Result};
use std::ffi::c_void;

/// The start of a `std::vector<uint8_t>`.
#[repr(C)]
struct Vector {
    begin: *mut u8,
    end: *mut u8,
}

enum Storage {
    /// The message is an array of this length.
    Inline(usize),
    /// The message has a vector at this offset.
    Vector(usize),
}

/// A message whose content is an array of bytes.
pub struct ByteArray {
    ty: MessageType,
    message: Message,
    storage: Storage,
}

impl ByteArray {
    /// A message of the type [`MessageType::plain`].
    ///
    /// # Errors
    /// As for that function.
    pub fn fixed(size: usize) -> Result<ByteArray> {
        let ty = MessageType::plain(size)?;
        Ok(ByteArray { ty, message: Message::new(ty)?, storage: Storage::Inline(size) })
    }

    /// A C++ `std_msgs/UInt8MultiArray`. Some RMWs would allocate the array of a C message again in each take.
    ///
    /// # Errors
    /// The type is not installed, or its array is not an ordinary vector.
    pub fn unbounded(size: usize) -> Result<ByteArray> {
        let ty = MessageType::load_cpp("std_msgs", "UInt8MultiArray")?;
        let message = Message::new(ty)?;
        let unknown = || Error::Argument("the field `data` of UInt8MultiArray is not a std::vector".into());
        // SAFETY: `data` is the second member of this type. Its functions get the initialised field, which is at least
        // two pointers long. Unlike in C, the function that resizes returns nothing.
        unsafe {
            let member = &*ty.members()?.members_.add(1);
            let field = message.as_ptr().byte_add(member.offset_ as usize);
            let (resize, get) = member.resize_function.zip(member.get_function).ok_or_else(unknown)?;
            let resize =
                std::mem::transmute::<*const (), unsafe extern "C" fn(*mut c_void, usize)>(resize as *const ());
            resize(field, size);
            let Vector { begin, end } = field.cast::<Vector>().read();
            if size == 0 || begin != get(field, 0).cast() || end != begin.add(size) {
                return Err(unknown());
            }
            Ok(ByteArray { ty, message, storage: Storage::Vector(member.offset_ as usize) })
        }
    }

    /// Like [`unbounded`](Self::unbounded), but the array is empty and owns no memory, as in a node's new message.
    ///
    /// # Errors
    /// As for that function.
    pub fn empty() -> Result<ByteArray> {
        let checked = ByteArray::unbounded(1)?;
        Ok(ByteArray { message: Message::new(checked.ty)?, ..checked })
    }

    /// Replaces a message that has a vector by a new, empty one, as an executor does after each callback.
    ///
    /// # Errors
    /// The message cannot be initialized.
    #[inline]
    pub fn renew(&mut self) -> Result<()> {
        if matches!(self.storage, Storage::Vector(_)) {
            self.message = Message::new(self.ty)?;
        }
        Ok(())
    }

    /// The type of the message.
    pub fn message_type(&self) -> MessageType {
        self.ty
    }

    /// The message, to publish it or to take into it. It must not be replaced.
    #[inline]
    pub fn message(&mut self) -> &mut Message {
        &mut self.message
    }

    /// The array.
    #[inline]
    pub fn bytes(&mut self) -> &mut [u8] {
        // SAFETY: the message owns these initialised bytes, and `unbounded` has checked the layout of the vector.
        unsafe {
            match self.storage {
                Storage::Inline(len) => std::slice::from_raw_parts_mut(self.message.as_ptr().cast(), len),
                Storage::Vector(offset) => {
                    let Vector { begin, end } = self.message.as_ptr().byte_add(offset).cast::<Vector>().read();
                    if begin.is_null() {
                        return &mut [];
                    }
                    std::slice::from_raw_parts_mut(begin, end.addr() - begin.addr())
                }
            }
        }
    }
}
