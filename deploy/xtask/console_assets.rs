//! Type-checks and lints the assets of the web console. They are served as written, so the build needs no Node.js.

use std::path::Path;

use crate::process::{self, command};

const ASSETS: &str = "src/admin/console/assets";

/// Runs TypeScript on the script, and Biome on the script and the style sheet.
pub(crate) fn run(top: &Path) -> anyhow::Result<()> {
    let (tsc, biome) = (tools::TYPESCRIPT.provide()?, tools::BIOME.provide()?);
    process::run(
        command(top, &tsc.to_string_lossy(), &["--noEmit", "--allowJs", "--checkJs", "--strict"])
            .args(["--target", "es2022", "--lib", "es2022,dom,dom.iterable"])
            // A root without type packages keeps out any `node_modules/@types` above the checkout.
            .args(["--typeRoots", ASSETS])
            .arg(format!("{ASSETS}/console.js")),
    )?;
    // Biome parses every `.js` file as a module, but a classic script does need "use strict".
    let lint = ["lint", "--error-on-warnings", "--skip=suspicious/noRedundantUseStrict", ASSETS];
    process::run(&mut command(top, &biome.to_string_lossy(), &lint))
}
