// Optional features of the pages: automatic refresh, and times in the reader's time zone.
"use strict";

// A refresh renews the tokens of the forms, so the second click of a double click would count as a new submission.
let isSubmitting = false;
document.addEventListener("submit", () => {
  isSubmitting = true;
  setTimeout(() => (isSubmitting = false), 30_000);
});

// The page is not refreshed while it is hidden, or while the user is about to press a button in it.
const isBusy = () => {
  if (isSubmitting) return true;
  const live = document.getElementById("live");
  return live !== null && live.querySelector("input:focus, select:focus, button:focus, .button:focus, button:hover, .button:hover") !== null;
};
document.addEventListener("htmx:before:request", (event) => {
  if (document.hidden || isBusy()) event.preventDefault();
});

// A refresh leaves open what the user has opened.
htmx.config.morphIgnore.push("open");

// A refresh keeps what the user has entered, in the fields that still exist.
const entered = new Map();
const FIELDS = "#live input:not([type]), #live select";
const keyOf = (field) => `${field.closest("[id]").id} ${field.name}`;
document.addEventListener("input", ({ target }) => {
  if (target.matches(FIELDS)) entered.set(keyOf(target), target.value);
});
document.addEventListener("htmx:after:swap", () => {
  for (const field of document.querySelectorAll(FIELDS)) {
    if (entered.has(keyOf(field))) field.value = entered.get(keyOf(field));
  }
});

// A response that is not a page of the console, such as a proxy's error page, must not replace the content.
document.addEventListener("htmx:before:swap", (event) => {
  const isPage = (event.detail.ctx.text ?? "").includes('id="live"');
  if (!isPage) showOffline(true);
  if (!isPage || isBusy()) event.preventDefault();
});

const showOffline = (isOffline) => {
  const banner = document.getElementById("offline");
  if (banner) banner.hidden = !isOffline;
};
document.addEventListener("htmx:error", () => showOffline(true));
document.addEventListener("htmx:after:swap", () => showOffline(false));

// A hidden page is refreshed as soon as it is visible again.
document.addEventListener("visibilitychange", () => {
  const live = document.getElementById("live");
  if (!document.hidden && live && live.hasAttribute("hx-get")) live.dispatchEvent(new Event("every"));
});

// The server formats all times, so it gets the browser's zone in a cookie. Returns true if the cookie has changed.
function storeZone(zone) {
  const cookie = `overdue_zone=${zone}`;
  const isStored = () => document.cookie.split("; ").includes(cookie);
  const wasStored = isStored();

  // The console's root is above the folder of this script, wherever a proxy serves it.
  const root = new URL("..", document.currentScript.src).pathname.slice(0, -1) || "/";
  document.cookie = `${cookie}; Path=${root}; Max-Age=31536000; SameSite=Lax`;
  return !wasStored && isStored();
}

// Only a changed cookie causes a reload, so blocked cookies or a zone that the server lacks cause no loop.
const zone = Intl.DateTimeFormat().resolvedOptions().timeZone;
const page = document.body.dataset;
if (zone && storeZone(zone) && zone !== page.zone && !("posted" in page)) location.reload();

// A checkbox with `data-all` selects all checkboxes of that name.
document.addEventListener("change", (event) => {
  const name = event.target.dataset && event.target.dataset.all;
  if (!name) return;
  for (const box of document.querySelectorAll(`input[type=checkbox][name="${name}"]`)) box.checked = event.target.checked;
});

document.addEventListener("keydown", (event) => {
  if (event.ctrlKey || event.metaKey || event.altKey || event.target.matches("input, select, textarea")) return;
  const target = event.key === "/" ? document.querySelector(".search input") : null;
  if (target) {
    event.preventDefault();
    target.focus();
  }
  if (event.key === "r") document.getElementById("refresh").click();
});

// Templates may hide that checkbox, because it does not work without this script.
for (const box of document.querySelectorAll("input[data-all]")) box.hidden = false;
