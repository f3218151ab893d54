package node_test

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/nexixai/agentos/node"
)

var update = flag.Bool("update", false, "write docs/configuration.md anew")

const configurationDoc = "../docs/configuration.md"

// TestSettings_documented checks that docs/configuration.md matches the table of settings. To regenerate the file:
// make generate
//
// Requirements: O1.
func TestSettings_documented(t *testing.T) {
	want := configuration()
	if *update {
		if err := os.WriteFile(configurationDoc, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	got, err := os.ReadFile(configurationDoc)
	if err != nil {
		t.Fatal(err)
	}
	if string(got) != want {
		t.Errorf("%s is not what the table of settings says; run: make generate", configurationDoc)
	}
}

func configuration() string {
	var b strings.Builder
	b.WriteString(`# Configuration of a node

<!-- Written from the table of settings in node/settings_table.go by: make generate -->

Every setting can be given as a flag of ` + "`agentos node run`" + `, as an environment variable, or as a key of one YAML file
(` + "`--config FILE`" + ` or ` + "`AGENTOS_CONFIG`" + `). If it is set in several places, the first of these wins: flag, environment, environment
file, configuration file, default. The environment file is next to the state directory (` + "`.agentos.env`" + ` beside ` + "`.agentos`" + `, in the
working directory unless ` + "`--state-dir`" + ` says otherwise) and contains lines of the form NAME=VALUE. The first ` + "`agentos up`" + ` writes it;
afterwards it is yours to edit.

An unknown key in a file, an unknown variable that begins with AGENTOS_, a duplicate key and a malformed value are rejected, and the
error names them. An empty variable counts as not set. In the environment file, a # after white space begins a comment, except in
quotes.

` + "`agentos node config --print`" + ` shows the value of each setting and where it comes from; ` + "`--check`" + ` says whether the
values are valid; the files that they name are read when the node starts. Both take the same flags as ` + "`node run`" + `.

Amounts are written like 512MiB, durations like 30s or 7d, lists with commas (in YAML also as a list). Settings marked
"on SIGHUP" are read again by a running node when it gets that signal; all others need a restart
(` + "`agentos redeploy`" + `).

## Modes

| mode | API | secrets | samples | admin calls |
|---|---|---|---|---|
| demo | plain HTTP on loopback, else TLS | none needed | seeded | on both listeners |
| dev | as demo | as demo | seeded | on both listeners |
| prod | TLS only | seal key and gossip key given, as files or commands, never inline | none | admin listener only |

A node in prod that lacks one of these does not start, and says which by name.
`)
	group := ""
	for _, s := range node.Settings() {
		if s.Group != group {
			group = s.Group
			fmt.Fprintf(&b, "\n## %s\n\n| flag, variable, key | kind | default | reload | meaning |\n|---|---|---|---|---|\n", group)
		}
		def, reload := "–", "–"
		if s.Default != "" {
			def = "`" + s.Default + "`"
		}
		if s.Reload {
			reload = "on SIGHUP"
		}
		fmt.Fprintf(&b, "| `--%s`<br>`%s`<br>`%s` | %s | %s | %s | %s |\n", s.Name, node.EnvName(s.Name), node.Key(s.Name), s.Kind(), def, reload, s.Doc)
	}
	b.WriteString(`
## Files and directories

| where | what | mode |
|---|---|---|
| DATA_DIR | all data of a node; only one process can use it at a time | 0700 |
| DATA_DIR/node.json | the identity of the node and its cluster | 0600 |
| DATA_DIR/lock | locked while a process uses the directory; contains its process ID | 0600 |
| DATA_DIR/store | the replicated log, and the state built from it | 0700 |
| DATA_DIR/search | the search index, which the node builds again if it is deleted | 0700 |
| DATA_DIR/trust | the CA's certificate, the node's own and its key, the gossip key; in demo and dev also the seal key | 0700 |
| DATA_DIR/platform_admin.key | the first key, written by ` + "`--init`" + `; move it away | 0600 |

## Ports

| listener | default | protocol | who |
|---|---|---|---|
| API | 127.0.0.1:8420 | HTTP, HTTPS | clients of both stacks |
| federation | :8421 | TLS 1.3, mutual | the nodes of other organisations, and those that have been invited to pair |
| federation web | none | HTTP | an ingress, for other organisations; see [Connect across networks](how-to/networks.md) |
| cluster | :8422 | TLS 1.3, mutual | the other nodes of the cluster, and those that join it |
| gossip | :8423 | TCP and UDP, encrypted | the other nodes of the cluster |
| admin | 127.0.0.1:8424 | HTTP, HTTPS | /metrics, /debug/pprof/, admin calls |
| metrics | none | HTTP | /metrics, for a Prometheus on another machine |

` + "`agentos up`" + ` gives each node five consecutive ports from ` + "`--base-port`" + ` (default 8420); the next node's ports are ten higher.
[Install a production cluster](how-to/install.md) describes how to set up a cluster on separate machines.

## Memory

The garbage collector runs when the heap has grown to five times its live data (` + "`gc-percent`" + ` 400). That saves CPU time,
and uses more memory while the node is busy: when 64 clients create one-step runs for 45 s, a single node peaks at 360 MiB
resident, or 177 MiB with ` + "`gc-percent`" + ` 100. Near ` + "`memory-limit`" + ` the collector runs more often,
so that the kernel doesn't kill the node. [Performance](performance.md) has the memory use of other workloads.
`)
	return b.String()
}
