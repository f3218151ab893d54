package cli

import (
	"testing"

	"github.com/spf13/cobra"
)

// TestAdvice: a suggested command acts on the deployment and the organisation that the user's own command was about.
func TestAdvice(t *testing.T) {
	a := &App{LookupEnv: func(string) (string, bool) { return "", false }, Commands: func(*App) []*cobra.Command {
		runs := Group(&cobra.Command{Use: "runs"}, &cobra.Command{Use: "watch"}, &cobra.Command{Use: "list"}, &cobra.Command{Use: "create"})
		return []*cobra.Command{runs, {Use: "status"}, {Use: "up"}}
	}}
	root := a.Root()
	if err := root.ParseFlags([]string{"--state-dir", "my dir", "--org", "globex"}); err != nil {
		t.Fatal(err)
	}
	a.addressed(root)
	for text, want := range map[string]string{
		"the run goes on; agentos runs watch run_1":   "the run goes on; agentos runs watch run_1 --state-dir 'my dir' --org globex",
		"agentos status shows it; agentos up helps":   "agentos status --state-dir 'my dir' shows it; agentos up --state-dir 'my dir' helps",
		"agentos runs list --org acme":                "agentos runs list --state-dir 'my dir' --org acme",
		"agentos runs create --help":                  "agentos runs create --help",
		"nothing to do with agentos itself":           "nothing to do with agentos itself",
		"it is in /srv/agentos runs, which is a path": "it is in /srv/agentos runs, which is a path",
	} {
		if got := a.QualifyCommands(text); got != want {
			t.Errorf("%q became\n%q, want\n%q", text, got, want)
		}
	}
}
