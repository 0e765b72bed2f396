//! Links jemalloc's options into the binaries of a package.
//!
//! `cargo install --git` would not see a variable in `.cargo/config.toml`, and exporting the symbol from Rust needs
//! `unsafe`.

use std::{env, error::Error, fs, path::Path};

pub(crate) fn main() -> Result<(), Box<dyn Error>> {
    // Without any such line, Cargo reruns the script whenever a file of the package changes.
    println!("cargo::rerun-if-env-changed=CC");
    if env::var("CARGO_CFG_TARGET_OS")? == "linux" {
        let source = Path::new(&env::var("OUT_DIR")?).join("options.c");
        fs::write(&source, include_str!("options.c"))?;
        for object in cc::Build::new().file(source).try_compile_intermediates()? {
            println!("cargo::rustc-link-arg-bins={}", object.display());
        }
    }
    Ok(())
}
