//! Type-checks and lints the assets of the web console. They are served as written, so the build needs no Node.js.

use std::path::Path;

use crate::process::{self, command};

const ASSETS: &str = "src/admin/console/assets";

/// Runs TypeScript on the script, and Biome on the script and the style sheet.
pub(crate) fn run(workspace_root: &Path) -> anyhow::Result<()> {
    let (tsc, biome) = (tools::TYPESCRIPT.provide()?, tools::BIOME.provide()?);
    process::run(
        command(workspace_root, &tsc.to_string_lossy(), &["--noEmit", "--allowJs", "--checkJs", "--strict"])
            .args(["--target", "es2022", "--lib", "es2022,dom,dom.iterable"])
            // By default, `tsc` loads any `node_modules/@types` above the checkout. Naming a directory without type
            // packages prevents that.
            .args(["--typeRoots", ASSETS])
            .arg(format!("{ASSETS}/console.js")),
    )?;
    // Biome parses every `.js` file as a module, where "use strict" is redundant. The console's script is not a module,
    // so that rule is skipped.
    let lint = ["lint", "--error-on-warnings", "--skip=suspicious/noRedundantUseStrict", ASSETS];
    process::run(&mut command(workspace_root, &biome.to_string_lossy(), &lint))
}
