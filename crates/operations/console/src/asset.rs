//! Style sheets, scripts and the icon. They are compiled into the binary, so pages load nothing from other servers.

use std::sync::LazyLock;

use axum::extract::Path;
use axum::response::{IntoResponse, Response};
use data_encoding::HEXLOWER;
use http::header::{CACHE_CONTROL, CONTENT_TYPE};
use http::{HeaderName, StatusCode};
use sha2::{Digest, Sha256};

struct Asset {
    name: &'static str,
    media_type: &'static str,
    content: &'static [u8],
}

const ASSETS: [Asset; 4] = [
    Asset {
        name: "console.css",
        media_type: "text/css; charset=utf-8",
        content: include_bytes!("../assets/console.css"),
    },
    Asset {
        name: "console.js",
        media_type: "text/javascript; charset=utf-8",
        content: include_bytes!("../assets/console.js"),
    },
    Asset {
        name: "htmx.min.js",
        media_type: "text/javascript; charset=utf-8",
        content: include_bytes!("../assets/htmx.min.js"),
    },
    Asset {
        name: "icon.svg",
        media_type: "image/svg+xml",
        content: include_bytes!("../assets/icon.svg"),
    },
];

/// Part of each link to a file. It changes with the files, so that a new page never gets an old style sheet.
pub(crate) static VERSION: LazyLock<String> = LazyLock::new(|| {
    let digest = ASSETS
        .iter()
        .fold(Sha256::new(), |digest, asset| digest.chain_update(asset.content));
    HEXLOWER.encode(&digest.finalize()[..4])
});

/// Browsers may cache the files, because their links contain [`VERSION`].
const CACHED: [(HeaderName, &str); 1] = [(CACHE_CONTROL, "public, max-age=3600")];

pub(crate) async fn serve(Path(name): Path<String>) -> Response {
    match ASSETS.iter().find(|asset| asset.name == name) {
        Some(asset) => (CACHED, [(CONTENT_TYPE, asset.media_type)], asset.content).into_response(),
        None => StatusCode::NOT_FOUND.into_response(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The digest is of htmx 4.0.2, as published on npm.
    #[test]
    fn third_party_files_are_unchanged() {
        let htmx = ASSETS.iter().find(|asset| asset.name == "htmx.min.js").unwrap();
        let digest = "fd25ba3fe5e44768756f23862a6daa4f928192199a121e825e882e719bc8aabd";
        assert_eq!(HEXLOWER.encode(&Sha256::digest(htmx.content)), digest);
    }
}
