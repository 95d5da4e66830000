"use strict";

/** Light or dark. This is no module, so that it runs before the page is first drawn. */
const Theme = (() => {
  const dark = matchMedia("(prefers-color-scheme: dark)");
  const { dataset } = document.documentElement;

  function apply() {
    dataset.theme = sessionStorage.getItem("theme") ?? (dark.matches ? "dark" : "light");
    document.dispatchEvent(new Event("theme"));
  }

  /** Changes the theme for this tab. */
  function flip() {
    sessionStorage.setItem("theme", dataset.theme === "dark" ? "light" : "dark");
    apply();
  }

  dark.addEventListener("change", apply);
  apply();
  return { flip };
})();
