//! Keys of the simulated merchant and of the platform, which is the payment gateway. They are part of the program and
//! therefore public, so they protect nothing.
//!
//! The keys were made with `openssl genpkey -algorithm RSA`, and their certificates with `openssl ca`, valid from 2020
//! to 2119. The script `certificates/generate` makes the files for TLS and for Alipay's certificate mode.

use std::path::{Path, PathBuf};

use anyhow::Context;
use data_encoding::{BASE64, HEXUPPER};
use ring::rand::SystemRandom;
use ring::signature::{KeyPair, RSA_PKCS1_2048_8192_SHA256, RSA_PKCS1_SHA256, RsaKeyPair, UnparsedPublicKey};
use rustls_pki_types::CertificateDer;
use rustls_pki_types::pem::PemObject;
use x509_cert::Certificate;
use x509_cert::der::Decode;

use crate::merchant::Merchant;

/// Directory with the keys of merchant and platform. The simulator reads each private key from `NAME.der`, and other
/// programs read the PEM files `NAME.key`, `NAME.pub` and `NAME.crt`.
#[derive(Debug, Clone)]
pub struct Keys {
    directory: PathBuf,
    /// End of the names of the keys that each merchant has its own of.
    suffix: &'static str,
}

/// Key with which the platform signs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Signer {
    /// The first platform certificate.
    Certificate1,
    /// The platform certificate that replaces the first one.
    Certificate2,
    /// The public key, which newer merchants use instead of certificates.
    PublicKey,
    /// A certificate that the platform does not publish.
    Unknown,
}

impl Signer {
    fn name(self) -> &'static str {
        match self {
            Self::Certificate1 => "platform-1",
            Self::Certificate2 => "platform-2",
            Self::PublicKey => "platform-public",
            Self::Unknown => "unknown",
        }
    }
}

/// Key in the folder `keys/`.
struct BuiltInKey {
    name: &'static str,
    /// PKCS#8 in DER form.
    private_key: &'static [u8],
    /// X.509 in DER form.
    certificate: Option<&'static [u8]>,
}

const BUILT_IN_KEYS: [BuiltInKey; 9] = [
    BuiltInKey {
        name: "merchant",
        private_key: include_bytes!("../keys/merchant.der"),
        certificate: None,
    },
    BuiltInKey {
        name: "platform-1",
        private_key: include_bytes!("../keys/platform-1.der"),
        certificate: Some(include_bytes!("../keys/platform-1.crt.der")),
    },
    BuiltInKey {
        name: "platform-2",
        private_key: include_bytes!("../keys/platform-2.der"),
        certificate: Some(include_bytes!("../keys/platform-2.crt.der")),
    },
    BuiltInKey {
        name: "platform-public",
        private_key: include_bytes!("../keys/platform-public.der"),
        certificate: None,
    },
    BuiltInKey {
        name: "merchant-2",
        private_key: include_bytes!("../keys/merchant-2.der"),
        certificate: None,
    },
    BuiltInKey {
        name: "platform-public-2",
        private_key: include_bytes!("../keys/platform-public-2.der"),
        certificate: None,
    },
    BuiltInKey {
        name: "merchant-3",
        private_key: include_bytes!("../keys/merchant-3.der"),
        certificate: None,
    },
    BuiltInKey {
        name: "platform-public-3",
        private_key: include_bytes!("../keys/platform-public-3.der"),
        certificate: None,
    },
    BuiltInKey {
        name: "unknown",
        private_key: include_bytes!("../keys/unknown.der"),
        certificate: Some(include_bytes!("../keys/unknown.crt.der")),
    },
];

/// Names and contents of the files in the folder `certificates/`.
const BUILT_IN_FILES: [(&str, &[u8]); 11] = [
    ("ca.crt", include_bytes!("../certificates/ca.crt")),
    ("server.crt", include_bytes!("../certificates/server.crt")),
    ("server.der", include_bytes!("../certificates/server.der")),
    ("merchant.crt", include_bytes!("../certificates/merchant.crt")),
    (
        "apiclient_cert.p12",
        include_bytes!("../certificates/apiclient_cert.p12"),
    ),
    ("alipay-app.crt", include_bytes!("../certificates/alipay-app.crt")),
    ("alipay-root.crt", include_bytes!("../certificates/alipay-root.crt")),
    ("alipay.crt", include_bytes!("../certificates/alipay.crt")),
    (
        "alipay-renewed.crt",
        include_bytes!("../certificates/alipay-renewed.crt"),
    ),
    (
        "alipay-renewed.der",
        include_bytes!("../certificates/alipay-renewed.der"),
    ),
    (
        "alipay-untrusted.crt",
        include_bytes!("../certificates/alipay-untrusted.crt"),
    ),
];

/// Bytes before an `RSAPublicKey` of 2048 bits that turn it into a `SubjectPublicKeyInfo`, the content of `PUBLIC KEY`
/// in PEM (<https://www.rfc-editor.org/rfc/rfc3279#section-2.3.1>).
const PUBLIC_KEY_INFO: [u8; 24] = [
    0x30, 0x82, 0x01, 0x22, 0x30, 0x0d, 0x06, 0x09, 0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 0x01, 0x01, 0x01, 0x05, 0x00,
    0x03, 0x82, 0x01, 0x0f, 0x00,
];

impl Keys {
    /// Opens a directory of keys, and writes the missing ones.
    pub fn in_directory(directory: &Path) -> anyhow::Result<Self> {
        let cannot_create = || format!("cannot create {}", directory.display());
        std::fs::create_dir_all(directory).with_context(cannot_create)?;

        // The lock keeps other processes from reading files that are only half written.
        let lock = std::fs::File::create(directory.join("lock")).with_context(cannot_create)?;
        lock.lock().with_context(cannot_create)?;

        let keys = Self {
            directory: directory.to_owned(),
            suffix: "",
        };
        for key in &BUILT_IN_KEYS {
            keys.write_missing(key)?;
        }
        for (name, content) in BUILT_IN_FILES {
            let path = directory.join(name);
            if !path.exists() {
                write_file(&path, content)?;
            }
        }

        Ok(keys)
    }

    /// Returns the keys of another merchant in the same directory.
    pub(crate) fn of(&self, merchant: &Merchant) -> Self {
        Self {
            directory: self.directory.clone(),
            suffix: merchant.key_suffix,
        }
    }

    fn write_missing(&self, key: &BuiltInKey) -> anyhow::Result<()> {
        let BuiltInKey {
            name,
            private_key,
            certificate,
        } = *key;
        if self.key_file(name).exists() {
            return Ok(());
        }

        let public_key = [&PUBLIC_KEY_INFO, key_pair(name, private_key)?.public_key().as_ref()].concat();
        self.write(name, "der", private_key)?;
        self.write(name, "pub", pem("PUBLIC KEY", &public_key).as_bytes())?;
        if let Some(certificate) = certificate {
            self.write(name, "crt", pem("CERTIFICATE", certificate).as_bytes())?;
        }

        // The private key is written last, because its presence means that the other files are complete.
        self.write(name, "key", pem("PRIVATE KEY", private_key).as_bytes())
    }

    fn write(&self, name: &str, extension: &str, content: &[u8]) -> anyhow::Result<()> {
        write_file(&self.file(name, extension), content)
    }

    /// Returns the path of the merchant's private key (PKCS#8, PEM).
    #[must_use]
    pub fn merchant_key_file(&self) -> PathBuf {
        self.key_file("merchant")
    }

    /// Returns the path of the merchant's public key (PEM).
    #[must_use]
    pub fn merchant_public_key_file(&self) -> PathBuf {
        self.file("merchant", "pub")
    }

    /// Returns the path of a platform certificate (PEM).
    #[must_use]
    pub fn certificate_file(&self, signer: Signer) -> PathBuf {
        self.file(signer.name(), "crt")
    }

    /// Returns the path of a platform public key (PEM).
    #[must_use]
    pub fn public_key_file(&self, signer: Signer) -> PathBuf {
        self.file(signer.name(), "pub")
    }

    /// Returns the path of the CA certificate that issued the simulator's TLS certificate (PEM).
    #[must_use]
    pub fn ca_file(&self) -> PathBuf {
        self.file("ca", "crt")
    }

    /// Returns the path of the merchant's certificate at WeChat Pay (PEM).
    #[must_use]
    pub fn merchant_certificate_file(&self) -> PathBuf {
        self.file("merchant", "crt")
    }

    /// Returns the path of the merchant's certificate and key (PKCS#12). The password is [`crate::MCHID`].
    #[must_use]
    pub fn merchant_p12_file(&self) -> PathBuf {
        self.file("apiclient_cert", "p12")
    }

    /// Returns the path of the application's certificate at Alipay, which is for the merchant's key (PEM).
    #[must_use]
    pub fn alipay_app_certificate_file(&self) -> PathBuf {
        self.file("alipay-app", "crt")
    }

    /// Returns the path of Alipay's certificate, followed by its issuer (PEM).
    #[must_use]
    pub fn alipay_certificate_file(&self) -> PathBuf {
        self.file("alipay", "crt")
    }

    /// Returns the path of Alipay's renewed certificate, which has a new key, followed by its issuer (PEM).
    #[must_use]
    pub fn alipay_renewed_certificate_file(&self) -> PathBuf {
        self.file("alipay-renewed", "crt")
    }

    /// Returns the path of Alipay's root certificates (PEM).
    #[must_use]
    pub fn alipay_root_certificate_file(&self) -> PathBuf {
        self.file("alipay-root", "crt")
    }

    /// Returns the name of a key in `Wechatpay-Serial`.
    pub fn serial(&self, signer: Signer) -> anyhow::Result<String> {
        if signer == Signer::PublicKey {
            return Ok(crate::PUBLIC_KEY_ID.to_owned());
        }

        let file = self.certificate_file(signer);
        let cannot_read = || format!("cannot read {}", file.display());
        let pem = std::fs::read(&file).with_context(cannot_read)?;
        let certificate = CertificateDer::from_pem_slice(&pem).with_context(cannot_read)?;
        let certificate = Certificate::from_der(&certificate).with_context(cannot_read)?;

        // DER puts a zero byte before a number whose highest bit is set.
        let serial = HEXUPPER.encode(certificate.tbs_certificate().serial_number().as_bytes());
        Ok(serial.strip_prefix("00").unwrap_or(&serial).to_owned())
    }

    /// Loads the key pair with which the platform signs as `signer`.
    pub(crate) fn signing_key(&self, signer: Signer) -> anyhow::Result<RsaKeyPair> {
        self.key_pair(signer.name())
    }

    /// Returns the merchant's public key as `RSAPublicKey` in DER form.
    pub(crate) fn merchant_public_key(&self) -> anyhow::Result<Vec<u8>> {
        Ok(self.key_pair("merchant")?.public_key().as_ref().to_vec())
    }

    /// Loads the key pair in `NAME.der`.
    pub(crate) fn key_pair(&self, name: &str) -> anyhow::Result<RsaKeyPair> {
        key_pair(name, &self.read(name, "der")?)
    }

    /// Loads the certificates in `NAME.crt`.
    pub(crate) fn certificates(&self, name: &str) -> anyhow::Result<Vec<CertificateDer<'static>>> {
        let pem = self.read(name, "crt")?;
        let certificates: Result<_, _> = CertificateDer::pem_slice_iter(&pem).collect();

        certificates.with_context(|| format!("{name}.crt is not valid PEM"))
    }

    /// Reads a file of the directory.
    pub(crate) fn read(&self, name: &str, extension: &str) -> anyhow::Result<Vec<u8>> {
        let file = self.file(name, extension);
        std::fs::read(&file).with_context(|| format!("cannot read {}", file.display()))
    }

    fn key_file(&self, name: &str) -> PathBuf {
        self.file(name, "key")
    }

    fn file(&self, name: &str, extension: &str) -> PathBuf {
        let is_per_merchant = ["merchant", Signer::PublicKey.name()].contains(&name);
        let suffix = if is_per_merchant { self.suffix } else { "" };

        self.directory.join(format!("{name}{suffix}.{extension}"))
    }
}

/// Signs with SHA-256 and RSA, and returns the signature as base64.
pub(crate) fn sign(key: &RsaKeyPair, message: &[u8]) -> String {
    let mut signature = vec![0; key.public().modulus_len()];
    // Signing only fails for keys that `from_pkcs8` rejects.
    let _ = key.sign(&RSA_PKCS1_SHA256, &SystemRandom::new(), message, &mut signature);
    BASE64.encode(&signature)
}

pub(crate) fn is_signed_by(public_key: &[u8], message: &[u8], signature: &str) -> bool {
    BASE64.decode(signature.as_bytes()).is_ok_and(|signature| {
        UnparsedPublicKey::new(&RSA_PKCS1_2048_8192_SHA256, public_key)
            .verify(message, &signature)
            .is_ok()
    })
}

fn write_file(path: &Path, content: &[u8]) -> anyhow::Result<()> {
    std::fs::write(path, content).with_context(|| format!("cannot write {}", path.display()))
}

fn key_pair(name: &str, private_key: &[u8]) -> anyhow::Result<RsaKeyPair> {
    // A directory that a user provides may contain keys in either form.
    RsaKeyPair::from_pkcs8(private_key)
        .or_else(|_| RsaKeyPair::from_der(private_key))
        .map_err(|error| anyhow::anyhow!("the key {name} cannot be used: {error}"))
}

/// Converts a key or certificate to PEM (<https://www.rfc-editor.org/rfc/rfc7468>).
fn pem(label: &str, der: &[u8]) -> String {
    let text = BASE64.encode(der);
    let lines: Vec<&str> = text
        .as_bytes()
        .chunks(64)
        .filter_map(|line| std::str::from_utf8(line).ok())
        .collect();
    format!("-----BEGIN {label}-----\n{}\n-----END {label}-----\n", lines.join("\n"))
}
