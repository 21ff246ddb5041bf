//! Controls containers that Compose has created.

use super::{Engine, Verb};
use crate::problem::{Problem, Result, at};
use shoal_test_support::patience;
use std::collections::HashMap;
use std::process::Command;
use std::time::Instant;

pub struct Docker {
    /// The container ID for each service.
    ids: HashMap<String, String>,
}

impl Docker {
    /// The containers of a Compose project.
    pub fn of_project(project: &str) -> Result<Docker> {
        let filter = format!("label=com.docker.compose.project={project}");
        let format = r#"{{.Label "com.docker.compose.service"}} {{.ID}}"#;
        let listed = docker(&["ps", "--all", "--filter", &filter, "--format", format])?;
        let pairs = listed.lines().filter_map(|line| line.split_once(' '));
        Ok(Docker { ids: pairs.map(|(service, id)| (service.to_owned(), id.to_owned())).collect() })
    }

    fn id(&self, name: &str) -> Result<&str> {
        self.ids.get(name).map(String::as_str).ok_or_else(|| Problem::Unknown(name.to_owned()))
    }
}

impl Engine for Docker {
    fn act(&mut self, verb: Verb, names: &[&str]) -> Result<()> {
        let mut words = match verb {
            Verb::Start => vec!["start"],
            Verb::Kill => vec!["kill"],
            Verb::Pause => vec!["pause"],
            Verb::Resume => vec!["unpause"],
            Verb::Stop => vec!["stop"],
        };
        for name in names {
            words.push(self.id(name)?);
        }
        let mut done = docker(&words);
        // Docker gives up a pause unless each process of the container gets a CPU within a moment.
        let end = Instant::now() + patience();
        while Instant::now() < end {
            match &done {
                Err(Problem::Command { said, .. }) if said.contains("unable to freeze") => done = docker(&words),
                _ => break,
            }
        }
        done?;
        if verb == Verb::Kill {
            // `docker kill` returns as soon as the signal is sent, so also run `docker wait`.
            words[0] = "wait";
            docker(&words)?;
        }
        Ok(())
    }

    fn written(&self, name: &str) -> Result<String> {
        docker(&["logs", self.id(name)?])
    }

    fn last_line(&self, name: &str) -> Result<String> {
        docker(&["logs", "--tail", "1", self.id(name)?])
    }
}

/// The output of a command. For `logs` it includes the nodes' standard error.
fn docker(words: &[&str]) -> Result<String> {
    let what = format!("docker {}", words.join(" "));
    let output = at(&what, Command::new("docker").args(words).output())?;
    let said = String::from_utf8_lossy(&output.stderr);
    if !output.status.success() {
        return Err(Problem::Command { what, said: said.trim().to_owned() });
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned() + &said)
}
