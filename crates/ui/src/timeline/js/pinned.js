"use strict";

/** Detailed texts: the tooltip, the pinned item, and the states of members. */
const Pinned = (() => {
  /** Shows the tooltip for the item under the pointer. */
  function tip(app, target, x, y) {
    const box = document.getElementById("tip");
    box.hidden = target === undefined;
    if (target === undefined) return;
    box.replaceChildren(...Probe.tell(app.model, target));
    const { width, height } = box.getBoundingClientRect();
    const left = x + 18 + width > innerWidth ? x - width - 14 : x + 18;
    const top = y + 18 + height > innerHeight ? y - height - 12 : y + 18;
    box.style.left = `${Math.max(6, left)}px`;
    box.style.top = `${Math.max(6, top)}px`;
  }

  /**
   * Shows the pinned item with its causes and consequences. `pick` is called with the number of an
   * event.
   */
  function panel(app, pick) {
    const box = document.getElementById("pinned");
    const target = app.pinned;
    box.hidden = target === undefined;
    if (target === undefined) return;
    const close = element("button", "close", "✕");
    close.type = "button";
    close.setAttribute("aria-label", "Unpin");
    close.addEventListener("click", () => pick(undefined));
    const content = [close, ...Probe.tell(app.model, target)];
    const { before, after } = links(app.model, target);
    if (before.length > 0) content.push(steps(app, "Caused by", before, pick));
    if (after.length > 0) content.push(steps(app, "Followed by", after, pick));
    box.replaceChildren(...content);
  }

  /** Returns the events that caused a target, and those that followed from it. */
  function links(model, target) {
    const message = target.message === undefined ? model.messageOf[target.event] : target.message;
    if (message < 0) return { before: [], after: [] };
    const cause = Probe.cause(model, message);
    const end = model.messages.endEvent[message];
    return {
      before: cause === undefined ? [] : [cause],
      after: end < 0 ? [] : Probe.consequences(model, end),
    };
  }

  function steps(app, title, events, pick) {
    const list = element("ul", "steps");
    for (const event of events) {
      const { who, text, kind } = Words.event(app.model, event);
      const button = element("button", "", element("b", "", who), ` ${text}`);
      button.type = "button";
      if (kind !== undefined) button.prepend(Probe.swatch(kind));
      button.addEventListener("click", () => pick(event));
      list.append(element("li", "", button));
    }
    return element("div", "", element("h4", "", title), list);
  }

  /** Creates the labels left of the plot. */
  function gutter(app) {
    const box = document.getElementById("gutter");
    const { layout, model } = app;
    const labels = [];
    const label = (className, y, height, ...content) => {
      const made = element("div", className, ...content);
      made.style.top = `${y}px`;
      made.style.height = `${height}px`;
      labels.push(made);
      return made;
    };
    const { network, notes } = layout;
    const troubles = model.outages.length > 0 ? "no writes" : "broken links";
    if (network.height > 0) label("row-name", network.y, network.height, troubles);
    if (notes.height > 0) label("row-name", notes.y, notes.height, "notes");
    app.cards = model.members.map((member, lane) => {
      const { top, bottom } = layout.lanes[lane];
      const role = element("span", "role");
      const log = element("span", "log");
      label("member", top, bottom - top, element("b", "", member.name), role, log);
      return { role, log };
    });
    layout.clients.forEach(({ y, height }, row) => {
      label("row-name", y, height, model.clientRows[row]);
    });
    const head = document.getElementById("instant");
    box.replaceChildren(head, ...labels);
  }

  /** Shows the members' states at a time in their labels. */
  function states(app, at) {
    const head = document.getElementById("instant").lastElementChild;
    const step = Math.max(1, (app.view.to - app.view.from) / app.layout.width);
    head.textContent = Words.time(at, View.step(step), app.model.end);
    app.model.members.forEach((member, lane) => {
      const { role, log } = app.cards[lane];
      const state = Model.stateAt(member, at);
      const name = state.role ? state.role.role : "";
      role.dataset.role = state.up ? name : "down";
      if (!state.up) role.textContent = state.began ? "down" : "not yet";
      else role.textContent = state.role ? `${name} ${state.role.term}` : "no record";
      const { last, last_term: term, committed } = state.log || {};
      log.textContent = state.up && state.log ? `${last}@${term} c${committed}` : "";
    });
  }

  return { tip, panel, gutter, states };
})();
