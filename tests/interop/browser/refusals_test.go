package browser_test

import (
	"fmt"
	"regexp"
)

// pageForms defines functions for the forms of a page. A form is known by its action, without the ids of
// runs and the like, and by its first button.
const pageForms = `window.confirm = () => true;
	for (const e of document.querySelectorAll("details")) e.open = true;
	for (const e of document.querySelectorAll("[data-live]")) { delete e.dataset.live; delete e.dataset.refresh; }
	window.buttonOf = form => [...form.elements].find(e => e.type === "submit" && !e.disabled);
	window.nameOf = form => form.getAttribute("action").replace(/_[0-9A-Z]{26}/g, "") + " " + buttonOf(form).textContent;
	window.allForms = () => [...document.querySelectorAll("main form:not(.switch)")].filter(buttonOf);
	window.formNamed = name => allForms().find(form => nameOf(form) === name);
	window.fieldsOf = form => [...form.elements].filter(e => e.matches("textarea, select, input:not([type=hidden], [type=file], [readonly])"));
	window.inputOf = form => fieldsOf(form).map(e => e.name + "=" + (e.type === "checkbox" ? e.value + e.checked : e.value)).sort();
	window.spoil = form => {
		form.noValidate = true;
		for (const e of fieldsOf(form)) {
			if (e.type === "checkbox") e.checked = !e.checked;
			else if (e.options) e.selectedIndex = e.options.length - 1;
			else e.value = {date: "2001-02-03", month: "2999-01", number: "-1"}[e.type] ?? "refused <value> " + e.name;
		}
		return inputOf(form);
	};
	true`

// answered is true when the browser shows the answer to a form.
const answered = `!document.body.dataset.left || !document.querySelector("[aria-busy=true]") && window.sent`

// apiWords matches the paths and the nested fields of the API.
var apiWords = regexp.MustCompile(`(GET|POST|PUT|DELETE) /v1/|[a-z]+\.[a-z]+_[a-z]+ must`)

// checkForms tries each form of a page that isn't among those tried.
func (c *console) checkForms(path string, tried map[string]bool) {
	c.t.Helper()
	open := func() {
		c.leave()
		c.goTo(c.base + "/console" + path)
		eval[bool](c.tab, pageForms)
	}

	open()
	for _, name := range eval[[]string](c.tab, `allForms().map(nameOf)`) {
		if tried[name] {
			continue
		}
		tried[name] = true

		form := fmt.Sprintf("formNamed(%q)", name)
		if eval[bool](c.tab, form+`.getAttribute("method") === "post"`) {
			c.checkDoubleClick(name, form)
			open()
		}
		if eval[bool](c.tab, `fieldsOf(`+form+`).length > 0`) {
			c.checkRefusal(name, form)
			open()
		}
	}
}

// checkDoubleClick sends a form with a wrong token, which any form refuses without an effect.
func (c *console) checkDoubleClick(name, form string) {
	c.t.Helper()
	c.leave()
	typed := eval[[]string](c.tab, `spoil(`+form+`)`)
	eval[bool](c.tab, `(form => {
		form.elements.token.value = "wrong";
		buttonOf(form).scrollIntoView({block: "center"});
		document.body.dataset.left = "yes";
		addEventListener("submit", e => { window.sent = e.defaultPrevented; });
		return true;
	})(`+form+`)`)

	before := c.posts()
	c.mouse(c.centre(`buttonOf(`+form+`)`), 2)
	c.await(answered)
	if got := c.posts() - before; got != 1 {
		c.t.Errorf("%s: got %d requests for a double click, want 1", name, got)
	}
	if len(typed) > 0 {
		c.wantInput(name, form, typed)
	}
}

// takesAnyValue has the forms in which spoil finds nothing to get refused, each with the reason.
var takesAnyValue = map[string]string{
	"/console/audit Filter":                           "a filter that matches nothing",
	"/console/catalog Search":                         "a search that finds nothing",
	"/console/tenants/tnt_demo#keys Filter":           "a filter that matches nothing",
	"/console/issuers/work/try Try the saved version": "a bad token is a result of the try",
	"/console/models/builtin%2Fecho-1/try Try":        "any text is a prompt",
	"/console/policies/pol_default/try Try":           "any text is a sample",
	"/console/peerings/prg/statements Show month":     "any month can be shown",
	"/console/peers/compare Compare":                  "it has only choices",
	"/console/runs/new Continue to the new run":       "it only fills in another form",
}

// checkRefusal sends a form with invalid values.
func (c *console) checkRefusal(name, form string) {
	c.t.Helper()
	typed := eval[[]string](c.tab, `spoil(`+form+`)`)
	failed := len(c.reported())
	eval[bool](c.tab, `document.body.dataset.left = "yes"; addEventListener("submit", e => { window.sent = e.defaultPrevented; });
		(form => form.requestSubmit(buttonOf(form)) || true)(`+form+`)`)
	c.await(answered)
	if len(c.reported()) == failed {
		if takesAnyValue[name] == "" {
			c.t.Errorf("%q: got no refusal, want one, or a reason in takesAnyValue", name)
		}
		return
	}

	eval[bool](c.tab, pageForms)
	c.wantInput(name, form, typed)

	reason := eval[string](c.tab, `[...document.querySelectorAll("[role=alert], #result")].map(e => e.innerText).join("").trim()`)
	if reason == "" || apiWords.MatchString(reason) {
		c.t.Errorf("%s: got the reason %q, want one in the form's words", name, reason)
	}
}

func (c *console) wantInput(name, form string, typed []string) {
	c.t.Helper()
	got := eval[[]string](c.tab, `(form => form ? inputOf(form) : ["no form"])(`+form+`)`)
	if fmt.Sprint(got) != fmt.Sprint(typed) {
		c.t.Errorf("%s: after a refusal, got %q, want %q", name, got, typed)
	}
}
