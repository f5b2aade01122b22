//! Contexts: the logins of this user by name, in `holm/contexts.toml` below `$XDG_CONFIG_HOME` or `~/.config`. The file
//! contains tokens, so only its owner can read it. A change replaces the whole file: a crash leaves the old or the new one.

use std::collections::BTreeMap;
use std::fs::{self, File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use crate::error::Error;
use crate::login::Login;

/// The content of the file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Contexts {
    /// The context of commands that name no other.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub current: Option<String>,
    #[serde(default, rename = "context")]
    pub logins: BTreeMap<String, Login>,
    /// When the cluster of a context was last asked for the addresses of its nodes, in seconds since 1970.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub asked_at: BTreeMap<String, u64>,
}

impl Contexts {
    /// The login of the context `name`.
    ///
    /// # Errors
    /// When there is no such context.
    pub fn get(&self, name: &str) -> Result<&Login, Error> {
        self.logins.get(name).ok_or_else(|| {
            let known: Vec<_> = self.logins.keys().map(String::as_str).collect();
            let hint = match known.is_empty() {
                true => "you have no contexts yet. To create one, run `holm login`".to_owned(),
                false => format!("choose one of {}, or create a context with `holm login`", known.join(", ")),
            };
            Error::usage(format!("context `{name}` does not exist"), hint)
        })
    }

    /// The current context, with its name.
    pub fn current(&self) -> Option<(&str, &Login)> {
        let (name, login) = self.logins.get_key_value(self.current.as_deref()?)?;
        Some((name, login))
    }

    /// Removes the context `name`.
    ///
    /// # Errors
    /// When there is no such context.
    pub fn remove(&mut self, name: &str) -> Result<(), Error> {
        self.get(name)?;
        self.logins.remove(name);
        self.asked_at.remove(name);
        self.current.take_if(|current| current == name);
        Ok(())
    }

    /// Reads `file`. A missing file has no contexts.
    ///
    /// # Errors
    /// When the file cannot be read.
    pub fn read(file: &Path) -> Result<Self, Error> {
        let text = match fs::read_to_string(file) {
            Ok(text) => text,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Self::default()),
            Err(error) => return Err(Error::file("read", file)(error)),
        };
        // The message of the parser quotes the line, which may contain the token.
        toml::from_str(&text).map_err(|_| Error::Failed {
            detail: format!("{} is damaged", file.display()),
            hint: Some("correct the file, or remove it and log in again with `holm login`".into()),
        })
    }

    /// Reads `file`, applies `change`, and replaces the file.
    ///
    /// # Errors
    /// When `change` refuses, or the file cannot be read or written.
    pub fn change<T>(file: &Path, change: impl FnOnce(&mut Self) -> Result<T, Error>) -> Result<T, Error> {
        // Dotfiles are often symbolic links; the link itself must not be replaced.
        let file = &fs::canonicalize(file).unwrap_or_else(|_| file.to_owned());
        let folder = file.parent().expect("the name of a file is below a folder");
        let made = fs::DirBuilder::new().recursive(true).mode(0o700).create(folder);
        made.map_err(Error::file("create", folder))?;
        // Two commands at the same time must not undo each other's change. Some file systems have no locks.
        let lock = File::open(folder).map_err(Error::file("open", folder))?;
        let _ = lock.lock();
        let mut contexts = Self::read(file)?;
        let outcome = change(&mut contexts)?;
        contexts.write(file)?;
        Ok(outcome)
    }

    fn write(&self, file: &Path) -> Result<(), Error> {
        let text = toml::to_string(self).expect("names, addresses and secrets are TOML");
        let new = file.with_extension("toml.new");
        // A file that a crash left behind may have other permissions.
        let _ = fs::remove_file(&new);
        let written =
            OpenOptions::new().write(true).create_new(true).mode(0o600).open(&new).and_then(|mut to| {
                to.write_all(text.as_bytes())?;
                to.sync_all()
            });
        written.map_err(Error::file("write", &new))?;
        fs::rename(&new, file).map_err(Error::file("write", file))
    }
}

/// The path of the file; none without a home folder.
pub fn file() -> Option<PathBuf> {
    let from_env = |name: &str| std::env::var_os(name).filter(|value| !value.is_empty()).map(PathBuf::from);
    let config = from_env("XDG_CONFIG_HOME").or_else(|| from_env("HOME").map(|home| home.join(".config")));
    config.map(|config| config.join("holm/contexts.toml"))
}

/// The path of the file, for commands that cannot do without.
///
/// # Errors
/// Without a home folder.
pub fn expect_file() -> Result<PathBuf, Error> {
    file().ok_or_else(|| {
        Error::usage(
            "neither HOME nor XDG_CONFIG_HOME is set",
            "set one of these variables, so that `holm` can store your logins",
        )
    })
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;
    use crate::login::tests::login;

    fn add(file: &Path, name: &str) {
        let change = |contexts: &mut Contexts| {
            contexts.logins.insert(name.into(), login());
            contexts.current = Some(name.into());
            Ok(())
        };
        Contexts::change(file, change).unwrap();
    }

    #[test]
    fn only_the_owner_can_read_the_file_of_contexts() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("holm/contexts.toml");
        assert_eq!(Contexts::read(&file).unwrap(), Contexts::default());
        add(&file, "plant");
        add(&file, "office 2");
        let contexts = Contexts::read(&file).unwrap();
        assert_eq!(contexts.current(), Some(("office 2", &login())));
        assert_eq!(contexts.get("plant").unwrap(), &login());
        let mode = |path: &Path| fs::metadata(path).unwrap().permissions().mode() & 0o777;
        assert_eq!((mode(&file), mode(file.parent().unwrap())), (0o600, 0o700));
        assert_eq!(fs::read_dir(file.parent().unwrap()).unwrap().count(), 1, "no temporary file is left");
    }

    #[test]
    fn a_symbolic_link_to_the_file_is_kept() {
        let folder = tempfile::tempdir().unwrap();
        let (link, dotfile) = (folder.path().join("contexts.toml"), folder.path().join("dotfile"));
        fs::write(&dotfile, "").unwrap();
        std::os::unix::fs::symlink(&dotfile, &link).unwrap();
        add(&link, "plant");
        assert!(link.is_symlink());
        assert!(Contexts::read(&dotfile).unwrap().current().is_some());
    }

    #[test]
    fn the_error_about_a_damaged_file_shows_no_token() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("contexts.toml");
        fs::write(&file, "[context.plant]\ntoken = holm_secret").unwrap();
        let error = format!("{:?}", Contexts::read(&file).unwrap_err());
        assert!(error.contains("is damaged") && !error.contains("holm_secret"), "{error}");
    }

    #[test]
    fn the_error_about_an_unknown_context_lists_the_known_ones() {
        let mut contexts = Contexts::default();
        let hint = |contexts: &Contexts| match contexts.get("x").unwrap_err() {
            Error::Usage { hint: Some(hint), .. } => hint,
            error => panic!("{error:?}"),
        };
        assert_eq!(hint(&contexts), "you have no contexts yet. To create one, run `holm login`");
        contexts.logins = [("a".to_owned(), login()), ("b".to_owned(), login())].into();
        assert_eq!(hint(&contexts), "choose one of a, b, or create a context with `holm login`");
    }
}
