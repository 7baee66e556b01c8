//! The menu: six tabs, and a second row with the pages of the current tab.

use crate::page_request::PageRequest;
use crate::text::Texts;

/// Menu of one page.
#[derive(Default)]
pub(crate) struct Menu {
    pub(crate) tabs: Vec<Tab>,
    /// Pages of the current tab, if it has several.
    pub(crate) pages: Vec<MenuEntry>,
    /// Name of the current page.
    pub(crate) title: &'static str,
}

pub(crate) struct Tab {
    /// Link to the first page of the tab.
    pub(crate) link: MenuEntry,
    /// True if the tab shows the number of items that need attention.
    pub(crate) has_count: bool,
}

/// Link in the menu, or among the choices of a page.
pub(crate) struct MenuEntry {
    pub(crate) href: String,
    pub(crate) text: &'static str,
    pub(crate) is_current: bool,
}

/// Path and name of a page.
type Page = (&'static str, &'static str);

const HOME: &str = "/console";
const ATTENTION: &str = "/console/attention";

impl Menu {
    pub(crate) fn new(request: &PageRequest) -> Self {
        let current = request
            .path
            .trim_end_matches('/')
            .replacen("/console/refunds", ATTENTION, 1);
        let entry = |&(path, text): &Page| MenuEntry {
            href: request.link(path),
            text,
            is_current: current == path || (path != HOME && current.starts_with(&format!("{path}/"))),
        };

        let mut menu = Self::default();
        for (text, pages) in tabs(request.texts()) {
            let (first_path, _) = pages[0];
            let pages: Vec<MenuEntry> = pages.iter().map(entry).collect();
            let title = pages.iter().find(|page| page.is_current).map(|page| page.text);

            menu.tabs.push(Tab {
                link: MenuEntry {
                    href: request.link(first_path),
                    text,
                    is_current: title.is_some(),
                },
                has_count: first_path == ATTENTION,
            });

            if let Some(title) = title {
                menu.title = title;
                menu.pages = if pages.len() > 1 { pages } else { Vec::new() };
            }
        }
        menu
    }
}

fn tabs(texts: Texts) -> [(&'static str, Vec<Page>); 6] {
    let books = vec![
        ("/console/payments", texts.payments()),
        ("/console/recent-refunds", texts.refunds()),
        ("/console/reconciliation", texts.reconciliation()),
    ];
    let reports = vec![
        ("/console/doctor", texts.doctor()),
        ("/console/audit", texts.audit()),
        ("/console/watch", texts.watch()),
        ("/console/actions", texts.actions()),
    ];
    let system = vec![
        ("/console/system", texts.overview()),
        ("/console/lanes", texts.lanes()),
        ("/console/parked", texts.parked()),
        ("/console/gateways", texts.gateways()),
        ("/console/processes", texts.processes()),
        ("/console/timers", texts.timers()),
        ("/console/pause", texts.pause()),
    ];

    [
        (texts.home(), vec![(HOME, texts.home())]),
        (texts.attention(), vec![(ATTENTION, texts.attention())]),
        (texts.orders(), vec![("/console/orders", texts.orders())]),
        (texts.payments(), books),
        (texts.reports(), reports),
        (texts.system(), system),
    ]
}
