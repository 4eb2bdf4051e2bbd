// The default theme, in which all tabs show the language that the reader chose last.
import { onContentUpdated, type Theme } from "vitepress";
import DefaultTheme from "vitepress/theme";
import "./style.css";

const storageKey = "conclave-language";

function showLanguage(): void {
  const language = localStorage.getItem(storageKey);
  for (const group of document.querySelectorAll(".vp-code-group")) {
    const inputs = [...group.querySelectorAll("input")];
    const chosen = inputs.find((input) => input.labels?.[0]?.textContent === language);
    if (!chosen) continue;
    chosen.checked = true;
    for (const [i, block] of group.querySelectorAll(".blocks > div").entries()) block.classList.toggle("active", inputs[i] === chosen);
  }
}

function chooseLanguage({ target }: Event): void {
  const label = target instanceof HTMLInputElement && target.closest(".vp-code-group") && target.labels?.[0];
  if (!label) return;
  localStorage.setItem(storageKey, label.textContent ?? "");
  // The groups above change their heights, and the tab must stay under the pointer.
  const { top } = label.getBoundingClientRect();
  showLanguage();
  scrollBy(0, label.getBoundingClientRect().top - top);
}

export default {
  extends: DefaultTheme,
  setup(): void {
    if (import.meta.env.SSR) return;
    onContentUpdated(showLanguage);
    addEventListener("change", chooseLanguage);
  },
} satisfies Theme;
