//! The files of the web page.

use std::path::PathBuf;

use bytes::Bytes;

/// The paths and contents of the files that the build put into the program.
pub type EmbeddedFiles = &'static [(&'static str, &'static [u8])];

/// The source of the page's files. `FILE.br` and `FILE.gz` are compressed copies of `FILE`.
pub enum Page {
    Embedded(EmbeddedFiles),
    /// A folder that is read on each request, for work on the page.
    Folder(PathBuf),
}

impl Page {
    /// The content of the file at `path`, such as `assets/index.js`. The path can come from a client.
    pub async fn read(&self, path: &str) -> Option<Bytes> {
        match self {
            Self::Embedded(files) => {
                files.iter().find(|(name, _)| *name == path).map(|(_, bytes)| Bytes::from_static(bytes))
            }
            Self::Folder(folder) if stays_inside(path) => {
                tokio::fs::read(folder.join(path)).await.ok().map(Bytes::from)
            }
            Self::Folder(_) => None,
        }
    }
}

fn stays_inside(path: &str) -> bool {
    path.split('/').all(|name| !name.is_empty() && !name.starts_with('.'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn files_outside_the_folder_cannot_be_read() {
        let root = tempfile::tempdir().unwrap();
        std::fs::create_dir(root.path().join("dist")).unwrap();
        for name in ["outside", "dist/index.html", "dist/.hidden"] {
            std::fs::write(root.path().join(name), "text").unwrap();
        }
        let page = Page::Folder(root.path().join("dist"));
        assert_eq!(page.read("index.html").await.unwrap(), "text");
        for path in ["../outside", root.path().join("outside").to_str().unwrap(), ".hidden", ""] {
            assert_eq!(page.read(path).await, None, "{path}");
        }
    }
}
