//! Suggests the right command after a parse error, whether that comes from a `ros2` habit or from a typo.

use clap::Command;
use clap::error::{ContextKind, ErrorKind};
use shoal_client::command_line;

/// Commands of `ros2`, and what does the same here.
const EQUIVALENTS: [(&str, &str); 22] = [
    ("topic list", "ls"),
    ("node list", "ls"),
    ("service list", "ls"),
    ("action list", "ls"),
    ("topic type", "ls"),
    ("service type", "ls"),
    ("action type", "ls"),
    ("list", "ls"),
    ("topic echo", "echo"),
    ("topic info", "why"),
    ("node info", "why"),
    ("service info", "why"),
    ("action info", "why"),
    ("topic hz", "top"),
    ("topic bw", "top"),
    ("topic delay", "top"),
    ("bag record", "record"),
    ("bag play", "play"),
    ("bag info", "info"),
    ("bag reindex", "repair"),
    ("wtf", "doctor"),
    ("status", "doctor"),
];

/// The other commands of `ros2`.
const ROS2_COMMANDS: [&str; 13] = [
    "action",
    "bag",
    "component",
    "daemon",
    "interface",
    "launch",
    "lifecycle",
    "node",
    "param",
    "pkg",
    "run",
    "service",
    "topic",
];

/// A line to print in place of the parser's guesses. `arguments` are those after the name of the program.
pub fn hint(cli: &Command, error: &clap::Error, arguments: &[String]) -> Option<String> {
    if let Some(word) = error.get(ContextKind::InvalidSubcommand).map(ToString::to_string) {
        let start = arguments.iter().position(|argument| *argument == word)?;
        return other_command(cli, &arguments[start..]);
    }
    let command = arguments.iter().find(|argument| cli.find_subcommand(argument).is_some())?;
    let refused = error.get(ContextKind::InvalidArg).map(ToString::to_string).unwrap_or_default();
    let hint = match (command.as_str(), error.kind()) {
        ("graph", ErrorKind::UnknownArgument) if refused.starts_with("-o") || refused.starts_with("--out") => GRAPH,
        ("play", ErrorKind::MissingRequiredArgument) if refused.contains("BAG") && arguments.len() > 2 => {
            "name the bag first, before an option that takes several values: shoal play BAG --topics /scan"
        }
        ("graph", ErrorKind::MissingRequiredArgument) => GRAPH,
        ("record", ErrorKind::UnknownArgument) if refused.starts_with("--duration") => {
            "to stop after a time: timeout 30 shoal record -a. To split the bag: --max-duration"
        }
        _ => return None,
    };
    Some(hint.to_owned())
}

pub const GRAPH: &str = "`shoal graph` prints to the standard output: shoal graph --svg > robot.svg";

fn other_command(cli: &Command, words: &[String]) -> Option<String> {
    let first = words[0].as_str();
    if ["hz", "bw", "delay"].contains(&first) {
        return Some(
            "`shoal top` shows the rate, bandwidth and latency of all topics, and `shoal why /topic` of one".into(),
        );
    }
    let line = |command: &str, rest: &[String]| command_line([&[command.to_owned()], rest].concat());
    for (of_ros2, command) in EQUIVALENTS {
        let length = of_ros2.split(' ').count();
        if words.get(..length).is_some_and(|start| start.join(" ") == of_ros2) {
            // `ls`, `top` and `why` have other options than `ros2`.
            let keeps_options = !["ls", "top", "why"].contains(&command);
            let rest = words[length..].iter().take_while(|word| keeps_options || !word.starts_with('-'));
            return Some(format!("here that is: shoal {}", line(command, &rest.cloned().collect::<Vec<_>>())));
        }
    }
    if ROS2_COMMANDS.contains(&first) {
        return Some(format!("`ros2` works unchanged on rmw_shoal: ros2 {}", command_line(words)));
    }
    let commands = cli.get_subcommands().filter(|command| !command.is_hide_set()).map(Command::get_name);
    let distances = commands.map(|name| (strsim::osa_distance(&first.to_lowercase(), name), name));
    let (distance, closest) = distances.min()?;
    let max_distance = if first.len() > 5 { 2 } else { 1 };
    (distance <= max_distance).then(|| format!("did you mean: shoal {}", line(closest, &words[1..])))
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::CommandFactory;

    #[test]
    fn a_refused_command_line_leads_to_the_right_one() {
        for (line, expected) in [
            ("tpo --once", "shoal top --once"),
            ("-d 3 docter", "shoal doctor"),
            ("topic list -t", "shoal ls"),
            ("topic hz /scan --window 5", "shoal top /scan"),
            ("node info /mapper", "shoal why /mapper"),
            ("bag play drive --loop", "shoal play drive --loop"),
            ("param get /a b", "ros2 param get /a b"),
            ("graph --svg -o robot.svg", "> robot.svg"),
            ("play --topics /scan drive", "shoal play BAG --topics /scan"),
        ] {
            let arguments: Vec<String> = line.split(' ').map(String::from).collect();
            let cli = crate::Cli::command();
            let error = cli.clone().try_get_matches_from(format!("shoal {line}").split(' ')).expect_err(line);
            let hint = hint(&cli, &error, &arguments).expect(line);
            assert!(hint.ends_with(expected), "{line}: {hint}");
        }
    }
}
