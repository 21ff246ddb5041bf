//! Finds the source lines of compiled code in its debug information.

use crate::linux::launch::Library;
use crate::protocol::preemption;
use crate::supervisor::Frame;
use addr2line::Loader;
use object::{Object, ObjectSymbol, ReadCache};
use std::collections::HashMap;
use std::fmt;
use std::ops::RangeInclusive;
use std::path::Path;

const MAX_NAME_LENGTH: usize = 100;
const MAX_CODE_LENGTH: usize = 130;

/// A line of the program. Without debug information, `file` is the binary, and the line is 0.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct Line {
    pub file: String,
    pub number: u32,
    pub function: String,
}

impl Line {
    pub fn has_source_line(&self) -> bool {
        self.number > 0
    }

    pub fn file_name(&self) -> &str {
        self.file.rsplit('/').next().unwrap_or_default()
    }

    pub fn is_simulator_code(&self) -> bool {
        self.file.contains(Library::NAME)
    }

    fn is_in_system_binary(&self) -> bool {
        const NAMES: [&str; 7] =
            ["libc.so", "libpthread", "ld-linux", "libstdc++", "librmw_shoal", "python3", "libpython"];
        self.is_simulator_code() || (self.number == 0 && NAMES.iter().any(|name| self.file_name().starts_with(name)))
    }

    /// Whether the line belongs to the language, to the C library, to `shoal sim` or to the plugin.
    pub fn is_system_code(&self) -> bool {
        const FOLDERS: [&str; 3] = ["/include/c++/", "/bits/", "/rustc/"];
        let is_python_library = preemption::is_in_standard_library(&self.file);
        let function = self.function.trim_start_matches("void ");
        let is_reserved = function.starts_with("std::") || (function.starts_with('_') && self.number == 0);
        let is_in_folder = FOLDERS.iter().any(|folder| self.file.contains(folder));
        is_python_library || is_reserved || is_in_folder || self.is_in_system_binary()
    }

    /// The file's name and the line, or the function.
    pub fn short(&self) -> String {
        match self.number {
            0 => self.function.clone(),
            number => format!("{}:{number}", self.file_name()),
        }
    }

    /// The lines of its file in a range, with their numbers.
    pub fn code(&self, numbers: RangeInclusive<u32>) -> Vec<(u32, String)> {
        if self.number == 0 || !Path::new(&self.file).is_file() {
            return Vec::new();
        }
        let text = String::from_utf8_lossy_owned(std::fs::read(&self.file).unwrap_or_default());
        let lines = (1..).zip(text.lines()).filter(|(number, _)| numbers.contains(number));
        lines.map(|(number, line)| (number, line.chars().take(MAX_CODE_LENGTH).collect())).collect()
    }

    /// Its file, without the folders of the installation or those of the working directory.
    fn path(&self) -> &str {
        let in_package = self.file.rsplit_once("-packages/").map(|(_, path)| path);
        let here = std::env::current_dir().ok();
        let below_here = here.and_then(|here| Path::new(&self.file).strip_prefix(here).ok()?.to_str());
        in_package.or(below_here).unwrap_or(&self.file)
    }
}

impl fmt::Display for Line {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        let Self { number, function, .. } = self;
        if *number == 0 {
            return write!(f, "{function} in {} (no debug information)", self.file_name());
        }
        write!(f, "{}:{number} in {function}", self.path())?;
        self.code(*number..=*number).iter().try_for_each(|(_, code)| write!(f, ": {}", code.trim()))
    }
}

struct Binary {
    loader: Loader,
    /// The size of each symbol, by its address.
    sizes: HashMap<u64, u64>,
}

impl Binary {
    fn open(path: &str) -> Option<Self> {
        let contents = ReadCache::new(std::fs::File::open(path).ok()?);
        let file = object::File::parse(&contents).ok()?;
        let symbols = file.symbols().chain(file.dynamic_symbols()).filter(|symbol| symbol.size() > 0);
        let sizes = symbols.map(|symbol| (symbol.address(), symbol.size())).collect();
        Some(Self { loader: Loader::new(path).ok()?, sizes })
    }

    /// The loader finds the nearest symbol before an address. In a stripped binary, that may be another function.
    fn function_at(&self, address: u64) -> Option<String> {
        let symbol = self.loader.find_symbol_info(address)?;
        let is_inside = address - symbol.address() < *self.sizes.get(&symbol.address())?;
        is_inside.then(|| short_name(&addr2line::demangle_auto(symbol.name().into(), None)))
    }
}

/// The debug information of each binary, read at its first use.
#[derive(Default)]
pub struct Symbols {
    binaries: HashMap<String, Option<Binary>>,
    known: HashMap<Frame, Vec<Line>>,
}

impl Symbols {
    /// The lines of a stack, from the innermost on.
    pub fn lines_without(&mut self, frames: &[Frame], is_skipped: fn(&Line) -> bool) -> Vec<Line> {
        for frame in frames {
            if !self.known.contains_key(frame) {
                let lines = self.lines_of(frame);
                self.known.insert(frame.clone(), lines);
            }
        }
        frames.iter().flat_map(|frame| &self.known[frame]).filter(|line| !is_skipped(line)).cloned().collect()
    }

    /// The lines of one frame: one for the function, and one for each inlined call.
    fn lines_of(&mut self, frame: &Frame) -> Vec<Line> {
        let (binary, address) = match frame {
            Frame::Source { file, line, function } => {
                return vec![Line { file: file.clone(), number: *line, function: function.clone() }];
            }
            Frame::Compiled { binary, address } => (binary, *address),
        };
        let bare = Line { file: binary.clone(), number: 0, function: format!("{address:#x}") };
        let Some(binary) = self.binaries.entry(binary.clone()).or_insert_with(|| Binary::open(binary)) else {
            return vec![bare];
        };
        let bare = Line { function: binary.function_at(address).unwrap_or(bare.function), ..bare };
        if bare.is_in_system_binary() {
            return vec![bare];
        }
        let lines = source_lines(&binary.loader, address, &bare.function);
        if lines.is_empty() {
            return vec![bare];
        }
        lines
    }
}

fn source_lines(loader: &Loader, address: u64, symbol: &str) -> Vec<Line> {
    let Ok(mut frames) = loader.find_frames(address) else { return Vec::new() };
    let mut lines: Vec<Line> = std::iter::from_fn(|| frames.next().ok()?)
        .filter_map(|frame| {
            let location = frame.location?;
            let function = frame.function.and_then(|name| Some(short_name(&name.demangle().ok()?)));
            Some(Line { file: location.file?.into(), number: location.line?, function: function.unwrap_or_default() })
        })
        .collect();
    // Prefer the symbol's name: it includes the class even if the debug information has only line tables.
    if let Some(outermost) = lines.last_mut().filter(|_| !symbol.starts_with("0x")) {
        outermost.function = symbol.into();
    }
    lines
}

/// The name of a function, without the types of its parameters and templates.
fn short_name(name: &str) -> String {
    let mut depth = 0_u32;
    let mut short = String::new();
    for character in name.replace("(anonymous namespace)::", "").chars() {
        match character {
            '<' | '(' => depth += 1,
            '>' | ')' if depth > 0 => depth -= 1,
            _ if depth == 0 => short.push(character),
            _ => {}
        }
    }
    short.replace(" const", "").chars().take(MAX_NAME_LENGTH).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_loses_its_types() {
        assert_eq!(
            short_name("(anonymous namespace)::Buffer<std::pair<int, int>>::add(char const*) const"),
            "Buffer::add"
        );
    }

    #[test]
    fn a_binary_that_is_gone_leaves_its_address() {
        let lines = Symbols::default().lines_of(&Frame::Compiled { binary: "/no/such/node".into(), address: 0x30 });
        assert_eq!(Vec::from_iter(lines.iter().map(Line::to_string)), ["0x30 in node (no debug information)"]);
    }
}
