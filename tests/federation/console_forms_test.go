package federation_test

import (
	"html"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

var (
	formControl   = regexp.MustCompile(`(?s)<input [^>]*>|<select .*?</select>|<textarea .*?</textarea>`)
	formAttribute = regexp.MustCompile(` (name|value|type)="([^"]*)"`)
	formOption    = regexp.MustCompile(`<option value="([^"]*)"( selected)?`)
)

// submitConsoleForm signs in with a tenant's key, opens a page, and submits its form that contains a text.
// Like a browser, it sends what the form has preselected, except for the entered values. It returns the next page.
func submitConsoleForm(t *testing.T, tenant *harness.Tenant, path, containing string, entered url.Values) string {
	t.Helper()
	a := tryConsoleForm(t, tenant, path, containing, entered)
	if a.Status >= 400 {
		t.Fatalf("%s: got %d %s, want the form accepted", path, a.Status, a.Body)
	}
	return string(a.Body)
}

// tryConsoleForm is submitConsoleForm for a form that may be refused.
func tryConsoleForm(t *testing.T, tenant *harness.Tenant, path, containing string, entered url.Values) harness.Answer {
	t.Helper()
	browser := tenant.As("")
	cookie := "none=0"
	post := func(path string, form url.Values) harness.Answer {
		return browser.Do(t, "POST", path, form.Encode(),
			"Cookie", cookie, "Content-Type", "-", "Content-Type", "application/x-www-form-urlencoded")
	}
	cookie, _, _ = strings.Cut(post("/console/sign-in", url.Values{"key": {tenant.Key}}).Header.Get("Set-Cookie"), ";")

	page := string(browser.Want(t, 200, "GET", path, nil, "Cookie", cookie).Body)
	for _, form := range strings.Split(page, "<form ")[1:] {
		form, _, _ = strings.Cut(form, "</form>")
		if !strings.Contains(form, containing) {
			continue
		}

		values := preselectedValues(form)
		for name, value := range entered {
			values[name] = value
		}

		action, _, _ := strings.Cut(path, "?")
		return post(action, values)
	}

	t.Fatalf("%s: got %s, want a form with %q", path, page, containing)
	return harness.Answer{}
}

// preselectedValues returns what a browser sends for a form that nobody has edited.
func preselectedValues(form string) url.Values {
	values := make(url.Values)
	for _, control := range formControl.FindAllString(form, -1) {
		tag, content, _ := strings.Cut(control, ">")
		attributes := make(map[string]string)
		for _, found := range formAttribute.FindAllStringSubmatch(tag, -1) {
			attributes[found[1]] = found[2]
		}

		value := attributes["value"]
		switch {
		case attributes["type"] == "checkbox" && !strings.Contains(tag, " checked"):
			continue
		case attributes["type"] == "checkbox" && value == "":
			value = "on"
		case strings.HasPrefix(tag, "<textarea"):
			value = strings.TrimPrefix(strings.TrimSuffix(content, "</textarea>"), "\n")
		case strings.HasPrefix(tag, "<select"):
			for i, option := range formOption.FindAllStringSubmatch(content, -1) {
				if i == 0 || option[2] != "" {
					value = option[1]
				}
			}
		}
		values.Add(attributes["name"], html.UnescapeString(value))
	}
	return values
}

// consolePage signs in with a client's key, and returns a page.
func consolePage(t *testing.T, c *harness.Client, path string) string {
	t.Helper()
	browser := c.As("")
	signedIn := browser.Do(t, "POST", "/console/sign-in", url.Values{"key": {c.Key}}.Encode(),
		"Content-Type", "-", "Content-Type", "application/x-www-form-urlencoded")

	cookie, _, _ := strings.Cut(signedIn.Header.Get("Set-Cookie"), ";")
	return string(browser.Want(t, 200, "GET", path, nil, "Cookie", cookie).Body)
}
