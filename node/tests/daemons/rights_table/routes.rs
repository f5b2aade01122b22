//! Reads the reviewed list of routes, without the daemon's parsers.

const RIGHTS: &str = include_str!("../../route_rights.txt");
pub const VM: &str = "/v1/vms/{vm}";
pub const SERVER: &str = "/compute/v2.1/servers/{id}";

#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Route {
    pub method: &'static str,
    pub path: &'static str,
    pub role: &'static str,
    pub scope: &'static str,
    pub respects_cell_limit: bool,
}

impl Route {
    /// Omits the relay, because it is tried with each other route as its target.
    pub fn all() -> Vec<Self> {
        let routes = RIGHTS.lines().map(|line| {
            let words: Vec<_> = line.split(' ').collect();
            Self {
                method: words[0],
                path: words[1],
                role: words[2],
                scope: words[3],
                respects_cell_limit: words.contains(&"own-cells"),
            }
        });
        routes.filter(|route| !route.is_below(&["/v1/cells/{cell}/api"])).collect()
    }

    /// Whether the path is one of `parents`, or below one.
    pub fn is_below(self, parents: &[&str]) -> bool {
        let mut rests = parents.iter().filter_map(|parent| self.path.strip_prefix(*parent));
        rests.any(|rest| rest.is_empty() || rest.starts_with('/'))
    }

    pub fn is_read(self) -> bool {
        self.method == "GET"
    }

    pub fn is_about_vm(self) -> bool {
        self.is_below(&[VM, SERVER])
    }

    pub fn is_relayed(self) -> bool {
        let for_daemons = ["/v1/from-top", "/v1/from-cells", "/v1/from-nodes"];
        let sign_ins =
            ["/v1/sessions", "/v1/sign-in-links", "/v1/sso/begin", "/v1/sso/callback", "/v1/sso/finish"];
        self.is_below(&["/v1", "/health", "/metrics", "/openapi.json"])
            && !self.is_below(&for_daemons)
            && !self.is_below(&sign_ins)
            && (self.is_read() || !self.is_below(&["/v1/top"]))
    }

    /// The route with the stricter rights that 0.5.0 requires.
    pub fn as_released(self) -> Self {
        match self.path {
            "/v1/cells" | "/v1/cells/{cell}" | "/v1/site-restores/{operation}" => {
                Self { scope: "cluster", ..self }
            }
            "/v1/site-restores" => Self { role: "administrator", scope: "cluster", ..self },
            _ => self,
        }
    }
}
