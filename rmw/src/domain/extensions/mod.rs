//! The files and tables that the processes of a domain share for journals, keys and work queues. Each module has the
//! format on which the writing side and the reading side of one extension agree.

pub(crate) mod journal_notice;
pub(crate) mod keys;
pub(crate) mod work_queue;
