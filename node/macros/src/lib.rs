//! The attribute that declares a documented REST handler, and the version of the programs.

mod version;

use proc_macro::{Delimiter, Group, TokenStream, TokenTree};

/// Takes the arguments of `#[utoipa::path]`, which must begin with the method and `path = "…"`.
///
/// For a handler `start`, it defines the constant `START_ENDPOINT` with the method and the path, which `route!` reads. It
/// applies `#[utoipa::path]` only in tests. A test writes the OpenAPI document, so the daemon does not contain the code that
/// builds it.
#[proc_macro_attribute]
pub fn documented(arguments: TokenStream, handler: TokenStream) -> TokenStream {
    let mut output = endpoint(&arguments, &handler).unwrap_or_else(|| {
        parse(r#"compile_error!("use `#[documented(get, path = \"…\", …)]` on a function");"#)
    });
    let described = call("test, utoipa::path", arguments);
    output.extend(parse("#"));
    output.extend([TokenTree::from(Group::new(Delimiter::Bracket, call("cfg_attr", described)))]);
    output.extend(handler);
    output
}

/// The text for `--version`, such as `1.2.0 (commit 0123abcd)`. `HOLM_COMMIT` names the commit of a source tree without git.
/// `HOLM_VERSION` replaces the version of the workspace.
///
/// Use it only in a small `main.rs`, because each commit recompiles the crate that uses it. A build script would recompile the
/// whole package, including its library and its tests.
#[proc_macro]
pub fn version(_: TokenStream) -> TokenStream {
    parse(&version::expression())
}

fn endpoint(arguments: &TokenStream, handler: &TokenStream) -> Option<TokenStream> {
    let arguments: Vec<String> = words(arguments).take(5).collect();
    let [method, _, key, _, path] = &arguments[..] else { return None };
    let name = words(handler).skip_while(|word| word != "fn").nth(1)?.to_uppercase();
    let method = method.to_uppercase();
    let constant = format!("const {name}_ENDPOINT: (&str, &str) = ({method:?}, {path});");
    (key == "path").then(|| parse(&constant))
}

fn words(tokens: &TokenStream) -> impl Iterator<Item = String> {
    tokens.clone().into_iter().map(|token| token.to_string())
}

/// Keeps the positions of `arguments`, so that errors point to them.
fn call(name: &str, arguments: TokenStream) -> TokenStream {
    parse(name).into_iter().chain([Group::new(Delimiter::Parenthesis, arguments).into()]).collect()
}

fn parse(code: &str) -> TokenStream {
    code.parse().expect("the code consists of whole tokens")
}
