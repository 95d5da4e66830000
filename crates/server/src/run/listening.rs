//! Logs where clients and browsers reach the member.

use settings::{Config, Url};
use tracing::{info, warn};
use transport::{Bound, Security, Serves};

/// Logs the addresses on which the member listens for clients.
pub(super) fn log_clients(config: &Config, addresses: &[Bound]) {
    for bound in addresses {
        let address = bound.address.map_or_else(|| bound.at.to_string(), |at| at.to_string());
        let tls = bound.security != Security::Plain;
        match bound.serves {
            Serves::All | Serves::Calls => info!(address, tls, "listening for clients"),
            Serves::Pages => info!(address, tls, "listening for HTTP clients"),
            Serves::Metrics => info!(address, tls, "listening for metrics and health checks"),
        }
    }
    if config.ui {
        match addresses.iter().find_map(|bound| page_url(bound, &config.urls.advertise_client)) {
            Some(url) => info!(url, "serving the live page"),
            None => warn!("browsers cannot reach the live page: clients have only Unix sockets"),
        }
    }
}

/// Returns the address at which a browser opens the live page, if it is served here.
fn page_url(bound: &Bound, advertised: &[Url]) -> Option<String> {
    let address = bound.address.filter(|_| matches!(bound.serves, Serves::All | Serves::Pages))?;
    let scheme = if bound.security == Security::Tls { "https" } else { "http" };
    // Certificates are usually for the advertised name.
    let needs_name = address.ip().is_unspecified() || bound.security == Security::Tls;
    let named = advertised.iter().find(|url| needs_name && !url.scheme().is_unix());
    let host = named.map_or_else(|| address.ip().to_string(), |url| url.host().to_owned());
    let host = if host.contains(':') { format!("[{host}]") } else { host };
    Some(format!("{scheme}://{host}:{}/ui/", address.port()))
}

#[cfg(test)]
mod tests {
    use transport::{Listen, Sharing};

    use super::*;

    #[test]
    fn address_of_the_page_is_one_that_a_browser_can_open() {
        let advertised = Url::parse_list("https://a.example:9").unwrap();
        for (url, address, serves, expected) in [
            ("http://localhost:0", "127.0.0.1:7", Serves::All, Some("http://127.0.0.1:7/ui/")),
            ("http://[::1]:7", "[::1]:7", Serves::Pages, Some("http://[::1]:7/ui/")),
            ("http://0.0.0.0:7", "[::]:7", Serves::All, Some("http://a.example:7/ui/")),
            ("https://10.0.0.1:7", "10.0.0.1:7", Serves::All, Some("https://a.example:7/ui/")),
            ("http://10.0.0.1:7", "10.0.0.1:7", Serves::Calls, None),
            ("http://10.0.0.1:7", "10.0.0.1:7", Serves::Metrics, None),
            ("unix://socket:1", "", Serves::All, None),
        ] {
            let Listen { at, security, .. } =
                Listen::at(&Url::parse(url).unwrap(), serves, Sharing::Alone);
            let bound = Bound { at, address: address.parse().ok(), security, serves };
            assert_eq!(page_url(&bound, &advertised).as_deref(), expected, "{url}");
        }
    }
}
