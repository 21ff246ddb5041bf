//! Lays out an answer: all of it, or what fits a screen.

use crate::diagnosis::answer::Answer;
use crate::diagnosis::finding::Finding;
use crate::format::{plain, wrapped};

/// The height of a standard terminal.
const MAX_LINES: usize = 24;

/// A short answer has at most this many findings after the first.
const FURTHER_FINDINGS: usize = 2;

const MORE: &str = "With -v, the answer has all details.";

type Lines = Vec<String>;

pub struct Page<'a> {
    pub answer: &'a Answer,
    pub width: usize,
    /// The blocks that show how the verdict came about, the most important first.
    pub evidence: Vec<Lines>,
    /// The blocks that only the whole answer has.
    pub details: Vec<Lines>,
}

impl Page<'_> {
    pub fn whole(&self) -> Lines {
        let mut lines = self.opening();
        for finding in self.answer.more() {
            lines.extend(wrapped(&finding.what, "Also: ", self.width));
            lines.extend(fix(finding, self.width));
        }
        for block in self.evidence.iter().chain(&self.details) {
            lines.push(String::new());
            lines.extend_from_slice(block);
        }
        lines
    }

    /// The verdict with its cause, one fix, and as much of the evidence as fits.
    pub fn short(&self) -> Lines {
        let mut lines = self.opening();
        let mut has_fix = !self.answer.advice().is_empty();
        let further = self.answer.more().iter().filter(|finding| !self.answer.text.contains(&finding.what));
        for finding in further.take(FURTHER_FINDINGS) {
            let mut also = wrapped(&finding.what, "Also: ", self.width);
            if !has_fix {
                also.extend(fix(finding, self.width));
                has_fix = !finding.advice.is_empty();
            }
            // Keep a third of the screen for the first block of evidence.
            if lines.len() + also.len() > MAX_LINES * 2 / 3 {
                break;
            }
            lines.extend(also);
        }
        for (index, block) in self.evidence.iter().enumerate() {
            let room = (MAX_LINES - 2).saturating_sub(lines.len());
            if block.len() <= room || (index == 0 && room > 0) {
                lines.push(String::new());
                lines.extend(block.iter().take(room).cloned());
            }
        }
        if lines != self.whole() {
            lines.push(MORE.to_owned());
        }
        lines
    }

    fn opening(&self) -> Lines {
        let mut lines = wrapped(&self.answer.text, &format!("{}: ", self.answer.verdict.words()), self.width);
        lines.extend(self.answer.first().into_iter().flat_map(|first| fix(first, self.width)));
        lines
    }
}

fn fix(finding: &Finding, width: usize) -> Lines {
    if finding.advice.is_empty() {
        return Vec::new();
    }
    let Some(config) = &finding.config else { return wrapped(&finding.advice, "  -> ", width) };
    let advice = format!("{}. Or add this to the file that SHOAL_CONFIG names, and restart the node:", finding.advice);
    let mut lines = wrapped(&advice, "  -> ", width);
    lines.extend(config.to_string().lines().map(|line| format!("       {}", plain(line))));
    lines
}
