//! Links an installed libchronik, or the archive in `sealed/`, or builds the one in `source/`.
//!
//! A dependency cannot give a program a run path. So the library is linked statically, unless it lies where the loader looks.
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};
use std::{env, fs};

type Result<T> = std::result::Result<T, String>;

/// Each is a feature, and a `--without-` flag of configure.
const PARTS: [&str; 5] = ["console", "http", "registry", "search", "sql"];
const SOURCES: [&str; 5] = ["Makefile", "configure.ac", "config.mk.in", "include", "lib"];
const PACKAGES: &str = "On Debian and Ubuntu, this installs all that the build needs:\n    apt install gcc make autoconf \
                        libevent-dev zlib1g-dev libzstd-dev liblz4-dev libsnappy-dev libmbedtls-dev libsqlite3-dev";

fn main() -> ExitCode {
    let linked = match variable("LIBCHRONIK_SYS").as_deref() {
        Some("bundled") => build(),
        Some("pkg-config") => find().map_err(|why| format!("{why}\nInstall libchronik and set PKG_CONFIG_PATH, or unset LIBCHRONIK_SYS.")),
        Some(other) => Err(format!("LIBCHRONIK_SYS is `{other}`. Set it to `bundled` or `pkg-config`, or unset it.")),
        None if has_feature("bundled") || is_cross() => build(),
        None => find().or_else(|_| if link_sealed() { Ok(()) } else { build() }),
    };
    let Err(why) = linked else { return ExitCode::SUCCESS };
    eprintln!("chronik-sys: {why}");
    ExitCode::FAILURE
}

/// Tells cargo nothing about linking unless it succeeds.
fn find() -> Result<()> {
    let program = variable("PKG_CONFIG").unwrap_or("pkg-config".into());
    for name in ["PKG_CONFIG_PATH", "PKG_CONFIG_LIBDIR", "PKG_CONFIG_SYSROOT_DIR"] {
        variable(name);
    }
    let wanted = format!("chronik >= {}", env!("CARGO_PKG_VERSION"));
    let ask = |flags: &[&str]| run(Command::new(&program).arg("--print-errors").args(flags).arg(&wanted));
    let (shared, folder) = (ask(&["--libs"])?, PathBuf::from(ask(&["--variable=libdir"])?));
    let archive = folder.join("libchronik.a");
    if !shared.contains("-rpath") {
        link(&shared);
    } else if archive.exists() {
        let flags = ask(&["--libs", "--static"])?;
        println!("cargo:rerun-if-changed={}", archive.display());
        link_archive(&archive);
        link(&flags.replace("-lchronik", ""));
    } else {
        return Err(format!("{} is missing, and a program would not find the shared library in that folder.", archive.display()));
    }
    Ok(())
}

/// Returns whether the crate has an archive that fits. An archive has every part, so a smaller set of features needs a build.
fn link_sealed() -> bool {
    let archive = Path::new(&cargo("CARGO_MANIFEST_DIR")).join("sealed").join(cargo("TARGET")).join("libchronik-sealed.a");
    let fits = archive.exists() && PARTS.iter().all(|part| has_feature(part));
    if fits {
        println!("cargo:rerun-if-changed={}", archive.display());
        link_archive(&archive);
    }
    fits
}

/// The Makefile writes below its working directory, so it runs in a folder of links to the sources.
fn build() -> Result<()> {
    let from = Path::new(&cargo("CARGO_MANIFEST_DIR")).join("source");
    let folder = Path::new(&cargo("OUT_DIR")).join("source");
    fs::create_dir_all(&folder).map_err(|e| format!("cannot make {}: {e}", folder.display()))?;
    for name in SOURCES {
        let (source, link) = (from.join(name), folder.join(name));
        println!("cargo:rerun-if-changed={}", source.display());
        let _ = fs::remove_file(&link);
        std::os::unix::fs::symlink(&source, &link).map_err(|e| format!("cannot make {}: {e}", link.display()))?;
    }
    configure(&folder).map_err(|why| format!("{why}\n{PACKAGES}"))?;
    make(&folder, &["-j", &cargo("NUM_JOBS"), "build/release/libchronik.a"])?;
    let libraries = make(&folder, &["--eval=libraries: ; @echo $(CONFIG_LDFLAGS) $(LIBS_NEEDED)", "libraries"])?;
    link_archive(&folder.join("build/release/libchronik.a"));
    link(&libraries);
    Ok(())
}

fn configure(folder: &Path) -> Result<()> {
    let mut command = Command::new("sh");
    command.current_dir(folder).args(["./configure", "--quiet"]);
    command.args(PARTS.iter().filter(|part| !has_feature(part)).map(|part| format!("--without-{part}")));
    for name in ["CC", "AR", "CFLAGS", "LDFLAGS"] {
        command.envs(for_target(name).map(|value| (name, value)));
    }
    if is_cross() {
        let target = cargo("TARGET");
        for_target("CC").ok_or(format!("the C compiler for {target} is unknown. Name it in CC_{}.", target.replace('-', "_")))?;
        command.arg(format!("--host={target}"));
    }
    run(Command::new("autoconf").current_dir(folder))?;
    run(&mut command).map(drop)
}

/// The variables that would override configure's findings are removed.
fn make(folder: &Path, arguments: &[&str]) -> Result<String> {
    let mut command = Command::new(variable("MAKE").unwrap_or("make".into()));
    for name in ["MAKEFLAGS", "MFLAGS", "MAKELEVEL", "CC", "WERROR"] {
        command.env_remove(name);
    }
    command.current_dir(folder).args(["-s", "-o", "build/config.mk", "VARIANT=release", "B=build/release"]);
    run(command.args(is_cross().then_some("BUILD_CC=cc")).args(arguments))
}

fn link_archive(archive: &Path) {
    let (folder, name) = (archive.parent().unwrap_or(archive), archive.file_stem().unwrap_or_default().to_string_lossy());
    println!("cargo:rustc-link-search=native={}", folder.display());
    println!("cargo:rustc-link-lib=static={}", name.strip_prefix("lib").unwrap_or(&name));
}

/// pkg-config writes a backslash before a blank in a path.
fn link(flags: &str) {
    for flag in flags.replace("\\ ", "\0").split_whitespace().map(|flag| flag.replace('\0', " ")) {
        if let Some(folder) = flag.strip_prefix("-L") {
            println!("cargo:rustc-link-search=native={folder}");
        } else if let Some(name) = flag.strip_prefix("-l") {
            println!("cargo:rustc-link-lib={name}");
        } else if flag.ends_with(".a") {
            link_archive(Path::new(&flag));
        }
    }
}

/// Returns the command's output.
fn run(command: &mut Command) -> Result<String> {
    let program = command.get_program().to_string_lossy().into_owned();
    let output = command.output().map_err(|e| format!("cannot run {program}: {e}. Install it."))?;
    if !output.status.success() {
        return Err(format!("{program} has failed:\n{}", String::from_utf8_lossy(&output.stderr).trim()));
    }
    Ok(String::from_utf8_lossy(&output.stdout).trim().into())
}

/// A change of the variable makes cargo run this script again.
fn variable(name: &str) -> Option<String> {
    println!("cargo:rerun-if-env-changed={name}");
    env::var(name).ok().filter(|value| !value.is_empty())
}

fn for_target(name: &str) -> Option<String> {
    variable(&format!("{name}_{}", cargo("TARGET").replace('-', "_"))).or_else(|| variable(name))
}

fn cargo(name: &str) -> String {
    env::var(name).unwrap_or_else(|_| panic!("cargo has not set {name}"))
}

fn has_feature(name: &str) -> bool {
    env::var_os(format!("CARGO_FEATURE_{}", name.to_uppercase())).is_some()
}

fn is_cross() -> bool {
    cargo("TARGET") != cargo("HOST")
}
