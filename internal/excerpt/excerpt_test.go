package excerpt_test

import (
	"net/http/httptest"
	"testing"

	"github.com/nexixai/agentos/internal/excerpt"
)

func TestNew_MasksEncodedSecrets(t *testing.T) {
	r := httptest.NewRequest("POST", "/hooks/0123456789abcdef?code=abcdefgh%3d%3d", nil)
	r.Header.Set("X-Key", "Bearer top/secret+key=")
	r.SetBasicAuth("ann", "her-password")
	for _, quoted := range []string{
		"0123456789abcdef", "abcdefgh%3d%3d", "abcdefgh%3D%3D", "abcdefgh==", `top\/secret+key=`, `top/secret+key\u003d`,
		"her-password",
	} {
		if got := excerpt.New(r, []byte("hooks: Bearer "+quoted)).Text; got != "hooks: Bearer ********" {
			t.Errorf("%s became %q", quoted, got)
		}
	}
}
