//! A site file on this machine, with the files and images that it names.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

use holm_api::site::SiteSource;
use holm_api::user_data;
use holm_site_file::{FILE_BYTES_MAX, Parsed, Record, Site};

use crate::args::image::{Import, Mirror};
use crate::args::site::File;
use crate::args::value::once;
use crate::commands::Context;
use crate::commands::image::download_and_import;
use crate::error::Error;
use crate::output::{self, Output};
use crate::text_file;

pub struct SiteFile {
    /// The path as it was typed.
    pub name: String,
    /// Other paths are relative to this.
    pub dir: PathBuf,
    pub parsed: Parsed,
    source: SiteSource,
}

/// Reads a text that a person has written. Bytes that are not Unicode are refused, because their meaning would be a guess.
fn read_text(path: &Path, max_bytes: usize) -> io::Result<String> {
    let text = match path == Path::new("-") {
        true => text_file::read(io::stdin(), max_bytes as u64)?,
        false => text_file::read(std::fs::File::open(path)?, max_bytes as u64)?,
    };
    match text.lines().position(|line| line.contains([char::REPLACEMENT_CHARACTER, '\0'])) {
        Some(at) => {
            Err(io::Error::other(format!("line {} is not UTF-8 text. Save the file as UTF-8", at + 1)))
        }
        None => Ok(text),
    }
}

impl SiteFile {
    pub fn open(typed: &File) -> Result<Self, Error> {
        let text = read_text(&typed.file, FILE_BYTES_MAX).map_err(Error::file("read", &typed.file))?;
        let name = typed.file.display().to_string();
        let parsed = Parsed::new(&text).map_err(|error| Error::failed(format!("{name}, {error}")))?;
        let source = SiteSource { text, variables: once(typed.variables.clone())?, files: BTreeMap::new() };
        Ok(Self { name, dir: typed.file.parent().unwrap_or(Path::new("")).to_owned(), parsed, source })
    }

    /// Reads the file with `more` variables, and loads the files that it then names. Also returns the unused variables.
    pub fn read(&mut self, more: &BTreeMap<String, String>) -> Result<(Site, Vec<String>), Error> {
        let Self { name, dir, parsed, source } = self;
        let variables = source.variables.clone().into_iter().chain(more.clone()).collect();
        let mut load = |path: &str| -> Result<String, String> {
            if !source.files.contains_key(path) {
                let text = read_text(&dir.join(path), 2 * user_data::MAX_BYTES)
                    .map_err(|error| error.to_string())?;
                source.files.insert(path.to_owned(), text);
            }
            Ok(source.files[path].clone())
        };
        parsed.read(&variables, &mut load).map_err(|error| Error::failed(format!("{name}, {error}")))
    }

    /// A misspelt name would otherwise leave its variable at the default.
    pub fn refuse_unused(&self, unused: &[String]) -> Result<(), Error> {
        match unused.iter().find(|name| self.source.variables.contains_key(*name)) {
            Some(name) => Err(Error::usage(
                format!("--set: {} has no variable `{name}`", self.name),
                "check the spelling",
            )),
            None => Ok(()),
        }
    }

    pub fn source(&self) -> SiteSource {
        self.source.clone()
    }

    /// Adds the file's name to a refusal of its contents, which names no field of the request.
    pub fn about(&self, error: Error) -> Error {
        match &error {
            Error::Problem(problem)
                if problem.code == holm_api::Code::InvalidField && problem.field.is_none() =>
            {
                error.about(&self.name)
            }
            _ => error,
        }
    }

    /// The context for the project that the file names.
    pub fn context(&self, cx: &Context, site: &Site) -> Result<Context, Error> {
        let (client, project) = match &site.project {
            Some(project) if cx.is_project_chosen && *project != cx.project => {
                let detail = format!("{} is for project `{project}`, not for `{}`", self.name, cx.project);
                return Err(Error::usage(detail, "change `project` in the file, or choose that project"));
            }
            Some(project) => (cx.client.for_project(Some(project)), project.clone()),
            None => (cx.client.for_store(), cx.project.clone()),
        };
        let is_project_chosen = cx.is_project_chosen || site.project.is_some();
        Ok(Context {
            client,
            output: Output::new(cx.output.format),
            project,
            is_project_chosen,
            context: cx.context.clone(),
        })
    }

    /// Imports the images that have a source, and for whose names `is_missing` holds.
    pub async fn import_images(
        &self,
        cx: &Context,
        site: &Site,
        is_missing: &dyn Fn(&str) -> bool,
    ) -> Result<(), Error> {
        for declared in &site.records {
            let Record::Image(image) = &declared.record else { continue };
            let Some(source) = image.source.as_ref().filter(|_| is_missing(&image.name)) else { continue };
            let mirrors = std::env::var("HOLM_IMAGE_MIRROR").unwrap_or_default();
            let typed = Import {
                source: if image.path().is_some() {
                    self.dir.join(source).display().to_string()
                } else {
                    source.clone()
                },
                name: Some(image.name.clone()),
                sha256: image.sha256.clone(),
                properties: image.properties.clone().into_iter().collect(),
                mirror: Mirror {
                    places: mirrors.split(',').filter(|it| !it.is_empty()).map(str::to_owned).collect(),
                },
                ..Import::default()
            };
            let imported = Box::pin(download_and_import(cx, &typed)).await;
            imported.map_err(|error| {
                error.about(&format!("{}, line {}: image {}", self.name, declared.line, image.name))
            })?;
            output::note(&format!("imported image {}", image.name));
        }
        Ok(())
    }
}
