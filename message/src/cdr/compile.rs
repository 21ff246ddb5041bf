//! Compiles the layout of a message into a `Program`.
//!
//! While the compiler emits operations, it tracks what it knows about the position in the body. So it knows where CDR
//! inserts no padding. Only there may fields that are adjacent in memory be merged into one *run*: a plain copy.
//!
//! In all methods, `mem` is a field's offset in the structure, and `path` its name for error messages.

use super::access::SequenceAccess;
use super::error::CompileError;
use super::layout::{Extent, Field, Kind, Layout};
use super::program::{Element, FieldId, Op, Program, Run, Sequence};

/// More nesting than any real type has. It limits the recursion when a program runs.
const MAX_DEPTH: usize = 64;
/// An array of structures is unrolled if that takes at most this many operations.
const MAX_UNROLLED_OPS: usize = 16;

/// What the compiler knows about the position in the body: it is `remainder` modulo `modulus` (1, 2, 4 or 8).
#[derive(Clone, Copy)]
struct Position {
    modulus: usize,
    remainder: usize,
}

impl Position {
    const BODY_START: Position = Position { modulus: 8, remainder: 0 };
    const UNKNOWN: Position = Position::multiple_of(1);

    const fn multiple_of(modulus: usize) -> Position {
        Position { modulus, remainder: 0 }
    }

    fn is_aligned(self, to: usize) -> bool {
        self.modulus >= to && self.remainder.is_multiple_of(to)
    }

    /// Skips the padding before a value that is aligned to `to`.
    fn align(&mut self, to: usize) {
        if self.modulus < to {
            *self = Self::multiple_of(to);
        } else {
            self.remainder = self.remainder.next_multiple_of(to) % self.modulus;
        }
    }

    fn advance(&mut self, len: usize) {
        self.remainder = (self.remainder + len % self.modulus) % self.modulus;
    }
}

/// Compiles for one byte order. `merge` joins neighbouring fields, which only the native byte order allows.
pub(super) fn compile(layout: &Layout, merge: bool, names: &mut Vec<Box<str>>) -> Result<Program, CompileError> {
    let mut compiler =
        Compiler { root: &layout.name, merge, names, ops: Vec::new(), at: Position::BODY_START, depth: 0 };
    compiler.emit_structure(layout, 0, "")?;
    Ok(Program::new(compiler.ops))
}

struct Compiler<'a> {
    root: &'a str,
    merge: bool,
    names: &'a mut Vec<Box<str>>,
    ops: Vec<Op>,
    at: Position,
    depth: usize,
}

impl Compiler<'_> {
    /// Emits all fields of a structure that is at `base`.
    fn emit_structure(&mut self, layout: &Layout, base: usize, path: &str) -> Result<(), CompileError> {
        if layout.fields.is_empty() || layout.size_of == 0 || u32::try_from(layout.size_of).is_err() {
            let (size_of, fields) = (layout.size_of, layout.fields.len());
            return Err(CompileError::Unusable { message: layout.name.clone(), size_of, fields });
        }
        if self.depth > MAX_DEPTH {
            let (message, field) = (self.root.to_owned(), path.to_owned());
            return Err(CompileError::TooDeep { message, field, limit: MAX_DEPTH });
        }
        self.depth += 1;
        for field in &layout.fields {
            let path = if path.is_empty() { field.name.clone() } else { format!("{path}.{}", field.name) };
            self.check_field(layout, field, &path)?;
            self.field(field, base + field.offset, &path)?;
        }
        self.depth -= 1;
        Ok(())
    }

    /// Checks that the field is inside its structure, and that it is aligned if it is a primitive.
    fn check_field(&self, layout: &Layout, field: &Field, path: &str) -> Result<(), CompileError> {
        let element = self.size_of(&field.kind, path)?;
        let (len, align) = match &field.extent {
            Extent::One => (element, element),
            Extent::Array(count) => (element.saturating_mul(*count), element),
            Extent::Sequence { .. } | Extent::BoolVector { .. } => (size_of::<usize>(), size_of::<usize>()),
        };
        let align = if matches!(field.kind, Kind::Primitive { .. }) { align } else { 1 };
        let fits = field.offset.checked_add(len).is_some_and(|end| end <= layout.size_of);
        if fits && len > 0 && field.offset.is_multiple_of(align) {
            return Ok(());
        }
        let (message, field_path) = (self.root.to_owned(), path.to_owned());
        Err(CompileError::Misplaced { message, field: field_path, offset: field.offset, len, size_of: layout.size_of })
    }

    /// How many bytes one element takes in memory.
    fn size_of(&self, kind: &Kind, path: &str) -> Result<usize, CompileError> {
        match kind {
            Kind::Primitive { width: width @ (1 | 2 | 4 | 8) } => Ok(*width),
            Kind::Primitive { width } => {
                let (message, field) = (self.root.to_owned(), path.to_owned());
                Err(CompileError::Width { message, field, width: *width })
            }
            Kind::Bool => Ok(1),
            Kind::String(access) | Kind::WString(access) => Ok(access.size_of()),
            Kind::Message(layout) => Ok(layout.size_of),
        }
    }

    fn field(&mut self, field: &Field, mem: usize, path: &str) -> Result<(), CompileError> {
        match &field.extent {
            Extent::One => self.emit_single(&field.kind, mem, path),
            Extent::Array(count) => self.emit_array(&field.kind, *count, mem, path),
            Extent::Sequence { bound, access, layout } => {
                let element = self.element(&field.kind, path)?;
                if matches!(access, SequenceAccess::Buffer(_)) && !matches!(element, Element::Run(Run { len: 1, .. })) {
                    return Err(CompileError::NotBytes { message: self.root.to_owned(), field: path.to_owned() });
                }
                let after = Self::after_sequence(&element);
                // Only sequences of numbers can be zero-copy.
                let layout = if matches!(field.kind, Kind::Primitive { .. }) { *layout } else { None };
                let sequence = Sequence { access: *access, bound: bound.unwrap_or(usize::MAX), element, layout };
                let field = self.field_id(path);
                self.ops.push(Op::Sequence { mem, sequence, field });
                self.at = after;
                Ok(())
            }
            Extent::BoolVector { bound, functions } => {
                let bound = bound.unwrap_or(usize::MAX);
                let field = self.field_id(path);
                self.ops.push(Op::BoolVector { mem, functions, bound, field });
                self.at = Position::UNKNOWN;
                Ok(())
            }
        }
    }

    fn emit_single(&mut self, kind: &Kind, mem: usize, path: &str) -> Result<(), CompileError> {
        match kind {
            Kind::Primitive { width } => self.emit_run(mem, Run { len: *width, align: *width }, path),
            Kind::Bool => self.emit_bools(mem, 1, path),
            Kind::String(access) => {
                let field = self.field_id(path);
                self.ops.push(Op::String { mem, access: *access, field });
                self.at = Position::UNKNOWN;
            }
            Kind::WString(access) => {
                let field = self.field_id(path);
                self.ops.push(Op::WString { mem, access: *access, field });
                self.at = Position::multiple_of(4);
            }
            Kind::Message(layout) => return self.emit_structure(layout, mem, path),
        }
        Ok(())
    }

    fn emit_array(&mut self, kind: &Kind, count: usize, mem: usize, path: &str) -> Result<(), CompileError> {
        match kind {
            Kind::Primitive { width } => {
                self.emit_run(mem, Run { len: width * count, align: *width }, path);
                return Ok(());
            }
            Kind::Bool => {
                self.emit_bools(mem, count, path);
                return Ok(());
            }
            _ => {}
        }
        let path = format!("{path}[]");
        let stride = self.size_of(kind, &path)?;
        let body = self.compile_element(kind, &path)?;
        if let Some(run) = self.merged_run(&body, stride) {
            self.emit_run(mem, Run { len: run.len * count, align: run.align }, &path);
        } else if body.ops.len().saturating_mul(count) <= MAX_UNROLLED_OPS {
            for i in 0..count {
                self.emit_single(kind, mem + i * stride, &path)?;
            }
        } else {
            self.ops.push(Op::Repeat { mem, count, stride, body });
            self.at = Position::UNKNOWN;
        }
        Ok(())
    }

    fn element(&mut self, kind: &Kind, path: &str) -> Result<Element, CompileError> {
        let path = format!("{path}[]");
        let stride = self.size_of(kind, &path)?;
        match kind {
            Kind::Primitive { width } => return Ok(Element::Run(Run { len: *width, align: *width })),
            Kind::Bool => return Ok(Element::Bools),
            _ => {}
        }
        let body = self.compile_element(kind, &path)?;
        match self.merged_run(&body, stride) {
            Some(run) => Ok(Element::Run(run)),
            None => Ok(Element::Program { stride, body }),
        }
    }

    /// The run for one element, if a single copy may encode a whole array of such elements.
    fn merged_run(&self, element: &Program, stride: usize) -> Option<Run> {
        if self.merge { element.as_repeated_run(stride) } else { None }
    }

    /// Compiles a program for one element, which may start at any position.
    fn compile_element(&mut self, kind: &Kind, path: &str) -> Result<Program, CompileError> {
        let (root, merge, depth) = (self.root, self.merge, self.depth);
        let mut inner =
            Compiler { root, merge, names: self.names, ops: Vec::new(), at: Position::UNKNOWN, depth: depth + 1 };
        inner.emit_single(kind, 0, path)?;
        Ok(Program::new(inner.ops))
    }

    /// What is known about the position after a sequence. It may end right after its count, or after elements.
    fn after_sequence(element: &Element) -> Position {
        match element {
            Element::Run(run) => Position::multiple_of(run.align.min(4)),
            Element::Bools | Element::Program { .. } => Position::UNKNOWN,
        }
    }

    /// Emits a copy, or extends the previous one if no padding separates the two, in memory or in the body.
    fn emit_run(&mut self, mem: usize, run: Run, path: &str) {
        let may_merge = self.merge && self.at.is_aligned(run.align);
        self.at.align(run.align);
        self.at.advance(run.len);
        match self.ops.last_mut() {
            Some(Op::Run { mem: start, run: last, .. }) if may_merge && *start + last.len == mem => last.len += run.len,
            _ => {
                let field = self.field_id(path);
                self.ops.push(Op::Run { mem, run, field });
            }
        }
    }

    /// Emits booleans. They are never merged into a plain copy, because a byte from another process may be neither 0
    /// nor 1.
    fn emit_bools(&mut self, mem: usize, count: usize, path: &str) {
        let field = self.field_id(path);
        match self.ops.last_mut() {
            Some(Op::Bools { mem: start, count: last, .. }) if *start + *last == mem => *last += count,
            _ => self.ops.push(Op::Bools { mem, count, field }),
        }
        self.at.advance(count);
    }

    /// Adds a path to the names for error messages, and returns its ID.
    fn field_id(&mut self, path: &str) -> FieldId {
        if self.names.last().is_none_or(|last| **last != *path) {
            self.names.push(path.into());
        }
        (self.names.len() - 1) as FieldId
    }
}
