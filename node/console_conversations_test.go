package node_test

import (
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"strings"
	"testing"
)

// checkForeignConversation checks that only its owner is offered to continue a trigger's conversation.
func checkForeignConversation(t *testing.T, acme *production, keys map[string]string) {
	acme.do("PUT", "/v1/schedules/sch_talk", `{"schedule":{"event":{"verify":"bearer"},
		"run_request":{"agent_id":"agt_a",`+text("hello")+inConversation("alerts")+`}}}`)
	turn, err := acme.connect(keys["tenant_user"]).TriggerSchedule(t.Context(), "sch_talk")
	if err != nil {
		t.Fatal(err)
	}

	controls := map[string]string{"runs/" + turn.ID: ">Reply<", "conversations/" + turn.ConversationID: ">Send<"}
	for reader, want := range map[string]bool{"tenant_user": true, "tenant_admin": false} {
		for path, control := range controls {
			jar, _ := cookiejar.New(nil) // it never fails
			browser := &http.Client{Transport: acme.endpoint.HTTP.Transport, Jar: jar}

			form := url.Values{"key": {keys[reader]}, "next": {"/console/" + path}}
			response, err := browser.PostForm(acme.endpoint.BaseURL+"/console/sign-in", form)
			if err != nil {
				t.Fatal(err)
			}

			page, err := io.ReadAll(response.Body)
			response.Body.Close()
			if err != nil || response.StatusCode != http.StatusOK {
				t.Fatalf("%s at %s: got %s (%v), want 200", reader, path, response.Status, err)
			}
			if got := strings.Contains(string(page), control); got != want {
				t.Errorf("%s at %s: got %s offered: %t, want %t", reader, path, control, got, want)
			}
		}
	}
}
