package mask_test

import (
	"cmp"
	"testing"

	"github.com/nexixai/agentos/internal/mask"
)

// Only the secrets of a URL are masked, and the masked URL restores to the original.
func TestURL(t *testing.T) {
	const host = "https://a.example"
	for address, want := range map[string]string{ // "" means unchanged
		host + "/mcp?api_key=k&lang=de":               host + "/mcp?api_key=********&lang=de",
		host + "?key=one&key=two":                     host + "?key=********&key=********",
		host + "/f?code=q7Zk2Lw9Xc4V%3D%3D":           host + "/f?code=********",
		host + "/s/q7Zk2Lw9Xc4Vq7Zk2/mcp":             host + "/s/********/mcp",
		host + "/T01/XyZabcDEFghiJKLmnoPQRstu":        host + "/T01/********",
		host + "/getUserByIDAndOrganization":          "",
		host + "/GetAllMyToDosByTag":                  "",
		host + "/?q7Zk2Lw9Xc4Vq7Zk2":                  host + "/?********",
		"postgres://ann:pw@db.example/shop":           "postgres://ann:********@db.example/shop",
		host + ":8443/customer-relationship-api-v2/?": "",
		host + "/v1?api-version=2024-02-15-preview":   "",
		host + "?spaceKey=HANDBOOK&keyword=shoes":     "",
		host + "?project_id=q7Zk2Lw9Xc4Vq7Zk2&token=": "",
	} {
		want = cmp.Or(want, address)
		if got := mask.URL(address); got != want || mask.URL(got) != got {
			t.Errorf("got %s, want %s", got, want)
		}
		if got, ok := mask.RestoreURL(want, address); !ok || got != address {
			t.Errorf("got %s and %t, want %s", got, ok, address)
		}
	}
}
