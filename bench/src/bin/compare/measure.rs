//! Measures one row for one contender.

use anyhow::Result;
use shoal_bench::peer::namespace;

use crate::contender::Contender;
use crate::figures::Figure;
use crate::work::{Runner, Work};
use crate::{headline, rclcpp};

/// Measures the work once. The baselines that need an RMW use the one of `runner`.
pub fn measure(contender: &Contender, work: Work, runner: &Runner) -> Result<Vec<Figure>> {
    match (contender, work) {
        (_, Work::Headline(traffic)) => headline::measure(runner, contender, traffic),
        (Contender::Rmw(setup), _) => setup.run(|_| {
            let mut runner = Runner { setup: setup.clone(), ..runner.clone() };
            if work.starts_many_nodes() {
                runner.setup.use_default_discovery_range();
            }
            let mut figures = match work {
                Work::NodeRobot => rclcpp::robot(&runner),
                Work::NodeImages { size, rate, loaned } => rclcpp::images(&runner, size, rate, loaned),
                Work::NodeStartUp(count) => rclcpp::start_up(&runner, count),
                Work::NodeAutoware => rclcpp::autoware(&runner),
                _ => runner.run(work, &setup.library),
            }?;
            if setup.is_tuned() {
                // Shows a peer that leaves its shared memory unused for some QoS or size.
                figures.push(("network MiB".into(), namespace::loopback_bytes()? as f64 / f64::from(1 << 20)));
            }
            Ok(figures)
        })?,
        (Contender::Baseline, _) => runner.setup.run(|_| {
            // A new mount namespace does not have the folder.
            std::fs::create_dir_all(&runner.dir)?;
            runner.baselines(work, &runner.setup.library)
        })?,
        (Contender::Iceoryx2(_), _) => Ok(Vec::new()),
    }
}
