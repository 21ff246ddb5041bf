//! The calls of a data reader beyond joining, taking and waiting.

pub(crate) mod bounds;
pub(crate) mod callbacks;
pub(crate) mod streams;
pub(crate) mod tap;
pub(crate) mod work;
