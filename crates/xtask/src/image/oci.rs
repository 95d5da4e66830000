//! Writes images as OCI archives. The same content gives the same bytes.
//!
//! ```text
//! NAME.tar   oci-layout                the version of this layout
//!            index.json                the name, and its manifest or list of manifests
//!            manifest.json             the first architecture, for `docker load`
//!            blobs/sha256/…            layers, configurations, manifests and their list
//! ```
//!
//! Several architectures are listed in a blob of their own: containerd would keep only the last of
//! two manifests with one name in `index.json`.

use anyhow::Result;
use serde_json::{Value, json};

use crate::arch::Arch;
use crate::files::sha256;
use crate::tar::{Archive, gzip};

const MANIFEST: &str = "application/vnd.oci.image.manifest.v1+json";
const INDEX: &str = "application/vnd.oci.image.index.v1+json";
const CONFIG: &str = "application/vnd.oci.image.config.v1+json";
const LAYER: &str = "application/vnd.oci.image.layer.v1.tar";

/// The image for one architecture.
#[derive(Clone)]
pub(crate) struct Image {
    pub(crate) arch: Arch,
    /// Its files, as an archive.
    pub(crate) layer: Vec<u8>,
    /// How a container runs: user, entry point and so on.
    pub(crate) config: Value,
}

/// An archive of images.
pub(crate) struct Packed {
    pub(crate) bytes: Vec<u8>,
    /// The digest under which a registry serves it.
    pub(crate) digest: String,
}

/// Adds a blob, and returns its descriptor.
fn blob(archive: &mut Archive, kind: &str, content: &[u8]) -> Value {
    let hash = sha256(content);
    archive.file(&format!("blobs/sha256/{hash}"), 0o644, content);
    json!({"mediaType": kind, "digest": format!("sha256:{hash}"), "size": content.len()})
}

fn json_blob(archive: &mut Archive, kind: &str, content: &Value) -> Value {
    blob(archive, kind, content.to_string().as_bytes())
}

/// Packs the images of one name. `level` is that of gzip for the layers, if they are compressed.
pub(crate) fn pack(name: &str, images: &[Image], level: Option<u8>) -> Result<Packed> {
    let mut archive = Archive::default();
    archive.file("oci-layout", 0o644, br#"{"imageLayoutVersion":"1.0.0"}"#);
    archive.directory("blobs", 0o755);
    archive.directory("blobs/sha256", 0o755);
    let (mut manifests, mut docker) = (Vec::new(), None);
    for image in images {
        let platform = json!({"architecture": image.arch.to_string(), "os": "linux"});
        let mut config = platform.clone();
        config["config"] = image.config.clone();
        let unpacked = format!("sha256:{}", sha256(&image.layer));
        config["rootfs"] = json!({"type": "layers", "diff_ids": [unpacked]});
        let config = json_blob(&mut archive, CONFIG, &config);
        let layer = match level {
            Some(level) => {
                blob(&mut archive, &format!("{LAYER}+gzip"), &gzip(&image.layer, level)?)
            }
            None => blob(&mut archive, LAYER, &image.layer),
        };
        let path = |blob: &Value| digest_of(blob).replace("sha256:", "blobs/sha256/");
        docker.get_or_insert_with(
            || json!([{"Config": path(&config), "RepoTags": [name], "Layers": [path(&layer)]}]),
        );
        let manifest =
            json!({"schemaVersion": 2, "mediaType": MANIFEST, "config": config, "layers": [layer]});
        let mut manifest = json_blob(&mut archive, MANIFEST, &manifest);
        manifest["platform"] = platform;
        manifests.push(manifest);
    }
    let list = |all: &[Value]| json!({"schemaVersion": 2, "mediaType": INDEX, "manifests": all});
    let mut root = match manifests.as_slice() {
        [only] => only.clone(),
        all => json_blob(&mut archive, INDEX, &list(all)),
    };
    let digest = digest_of(&root);
    let tag = name.rsplit(':').next();
    root["annotations"] =
        json!({"io.containerd.image.name": name, "org.opencontainers.image.ref.name": tag});
    archive.file("index.json", 0o644, list(&[root]).to_string().as_bytes());
    archive.file("manifest.json", 0o644, json!(docker).to_string().as_bytes());
    Ok(Packed { bytes: archive.finish(), digest })
}

fn digest_of(descriptor: &Value) -> String {
    descriptor["digest"].as_str().unwrap_or_default().to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn two_architectures_have_one_name_and_one_digest() {
        let image = |arch: Arch| Image { arch, layer: arch.to_string().into(), config: json!({}) };
        let packed = || pack("example.com/a:1", &Arch::ALL.map(image), Some(9)).unwrap();
        let Packed { bytes, digest } = packed();
        let text = String::from_utf8_lossy(&bytes);
        assert_eq!(text.matches("io.containerd.image.name").count(), 1);
        assert!(text.contains(&format!(r#""digest":"{digest}","mediaType":"{INDEX}""#)), "{text}");
        for arch in Arch::ALL {
            assert!(text.contains(&format!(r#""platform":{{"architecture":"{arch}""#)), "{arch}");
        }
        assert!(bytes == packed().bytes, "the same input gives the same bytes");
    }
}
