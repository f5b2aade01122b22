//! Brings the missing images of an application before its first change: from the top, or from their servers.

use holm_api::Code;
use holm_model::site::Stage;
use holm_node_cells::exchange::{ImageState, WantedImage};
use holm_node_cells::fetch;
use holm_node_ops::images::downloads;
use holm_node_ops::sites::assess;
use holm_node_ops::sites::missing_images::download_of;
use holm_node_ops::{Failure, READ_TIMEOUT, Result};
use holm_site_file::{Site, Work};

use super::handle::PAUSE;
use super::progress::Application;

impl Application<'_> {
    pub async fn fetch_images(&mut self) -> Result<()> {
        for image in self.order.images.clone() {
            let wanted = WantedImage { is_prefetch: true, ..image };
            loop {
                let fetched = fetch::ensure_named(&self.site.app, &wanted).await;
                let message = match fetched.map_err(|why| Failure::new(Code::WrongState, why))? {
                    ImageState::Held(_) => break,
                    // Each change of this text is an entry in the logs of the cell and the top.
                    ImageState::Fetching(bytes) => {
                        format!("image {}: {} %", wanted.name, bytes * 20 / wanted.size_bytes.max(1) * 5)
                    }
                    ImageState::Waiting => format!("image {} waits for the window of the link", wanted.name),
                };
                self.show(Stage::Fetching, message).await?;
                tokio::time::sleep(PAUSE / 4).await;
            }
        }
        Ok(())
    }

    pub async fn download_images(&mut self, file: &Site) -> Result<()> {
        if self.order.is_from_top {
            return Ok(());
        }
        let published = self.site.app.raft.read(READ_TIMEOUT).await?;
        let (plan, _) =
            assess::compare(&published.state, &self.order, &self.site.project, file.clone()).await?;
        for step in &plan.steps {
            if let Work::ImportImage(image) = &step.work
                && let Some(order) = download_of(&self.order, image)?
            {
                self.download(&order).await?;
            }
        }
        Ok(())
    }

    async fn download(&mut self, order: &downloads::Order) -> Result<()> {
        let (app, project) = (&self.site.app, &self.site.project);
        let mut intent = self.order.intent(project);
        // The next leader finds the same download by this key.
        intent.set_key(&format!("site-{}-{}", self.number, order.name))?;
        let id = downloads::start(app, &intent, order).await?.0.to_string();
        loop {
            let published = app.raft.state();
            let now = downloads::show(app, &published.state, project, &id).await?;
            if now.result.is_some() {
                now.warnings.iter().for_each(|warning| self.note(format!("image {}: {warning}", order.name)));
                return now.failure.map_or(Ok(()), |why| Err(Failure::new(Code::WrongState, why)));
            }
            self.show(Stage::Fetching, format!("downloading image {} in operation {id}", order.name)).await?;
            self.site.next_state(&published.state).await;
        }
    }
}
