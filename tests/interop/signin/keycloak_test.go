package signin_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

const (
	keycloakHost = "keycloak.example.com"
	// keycloakDirect is where Keycloak listens, behind Caddy.
	keycloakDirect = "http://127.0.0.1:8080"
)

// person is a user of the realm in testdata.
type person struct{ username, name, principalID string }

var (
	olga = person{"olga", "Olga Operator", "keycloak.0c4ce0ff-0000-4000-8000-000000000001"}
	sam  = person{"sam", "Sam Staff", "keycloak.0c4ce0ff-0000-4000-8000-000000000002"}
)

// startKeycloak starts Keycloak with the guide's redirect addresses. Its refresh tokens count only once.
func startKeycloak(t *testing.T, archive string) *harness.Process {
	dir := t.TempDir()
	if out := harness.Command(t, soon, dir, nil, "tar", "-xzf", archive, "--strip-components=1"); out.Code != 0 {
		t.Fatal(out.Stderr)
	}

	const redirect = "`(http://127.0.0.1/|https://\\S+/console/signed-in)`"
	addresses, err := json.Marshal(slices.Concat(
		guide(t, "sign-in.md", "Let people sign in").all(redirect),
		guide(t, "sign-in.md", "Let operators sign in").all(redirect),
	))
	must(t, err)

	realm, err := os.ReadFile(filepath.Join("testdata", "work-realm.json.in"))
	must(t, err)
	write(t, filepath.Join(dir, "data", "import", "work-realm.json"), strings.Replace(string(realm), "REDIRECT_URIS", string(addresses), 1))

	env := []string{
		"JAVA_HOME=" + os.Getenv("JAVA_HOME"),
		"JAVA_OPTS_APPEND=-XX:TieredStopAtLevel=1",
		"DBUS_SYSTEM_BUS_ADDRESS=unix:path=" + filepath.Join(dir, "no-bus"), // it would use the machine's
		"KC_BOOTSTRAP_ADMIN_USERNAME=admin",
		"KC_BOOTSTRAP_ADMIN_PASSWORD=test",
	}
	return launchClean(t, dir, env,
		"bin/kc.sh", "start-dev", "--import-realm", "--http-host", "127.0.0.1", "--hostname", "https://"+keycloakHost)
}

// awaitKeycloak waits until the realm is served.
func awaitKeycloak(t *testing.T, p *harness.Process) {
	ready := harness.Poll(5*time.Minute, time.Second, func() bool {
		select {
		case <-p.Done():
			t.Fatalf("Keycloak has exited:\n%s", p.Output())
		default:
		}

		resp, err := http.Get(keycloakDirect + "/realms/work")
		if err != nil {
			return false
		}
		resp.Body.Close()
		return resp.StatusCode == http.StatusOK
	})
	if !ready {
		t.Fatalf("Keycloak isn't ready:\n%s", p.Output())
	}
}

// tokenResponse is a response of Keycloak's token endpoint.
type tokenResponse struct {
	AccessToken string `json:"access_token"`
	Error       string `json:"error"`
}

func requestToken(t *testing.T, realm string, form url.Values) (r tokenResponse) {
	resp, err := http.PostForm(keycloakDirect+"/realms/"+realm+"/protocol/openid-connect/token", form)
	must(t, err)
	defer resp.Body.Close()

	body, err := io.ReadAll(resp.Body)
	must(t, err)
	must(t, json.Unmarshal(body, &r))
	return r
}

// setTokenLife sets how long the realm's next tokens are valid.
func setTokenLife(t *testing.T, life time.Duration) {
	admin := requestToken(t, "master", url.Values{
		"grant_type": {"password"}, "client_id": {"admin-cli"}, "username": {"admin"}, "password": {"test"},
	})

	change := json.RawMessage(fmt.Sprintf(`{"accessTokenLifespan":%.0f}`, life.Seconds()))
	harness.NewClient(keycloakDirect, admin.AccessToken).Want(t, 204, "PUT", "/admin/realms/work", change)
}
