package logins

import (
	"net/url"
	"strings"
	"testing"
)

// TestToolsLogin_deniedPage: a denied login doesn't look like a successful one.
func TestToolsLogin_deniedPage(t *testing.T) {
	denied, granted := redirectPage(url.Values{"error": {"<b>"}}), redirectPage(url.Values{"code": {"c"}})
	if !strings.Contains(denied, "denied") || strings.Contains(denied, "<b>") || strings.Contains(granted, "denied") {
		t.Errorf("denied: %s\ngranted: %s", denied, granted)
	}
}
