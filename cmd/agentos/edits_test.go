package main

import (
	"maps"
	"net/http"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/edit"
)

// editCase is an object with every field set, and the edits that one command makes to it.
type editCase struct {
	// command and object together are the command line without its flags.
	command, object string
	role            string
	// store are the command lines that store the object, and show those that print it.
	store, show []string
	// edits begins with two that change different fields, unless the command writes to no node.
	edits []flagEdit
}

// flagEdit is a flag with its value, and its effects with that value and with an empty one. An effect is
// "!TEXT" for a refusal that says TEXT, or else it lists all that changes: FIELD, FIELD=VALUE, or -FIELD
// for a field that is removed. FIELD is a part of a dotted path. "same" changes nothing, and "" isn't tried.
type flagEdit struct{ flags, effect, ifEmpty string }

func (e flagEdit) flag() string {
	name, _, _ := strings.Cut(strings.Fields(e.flags)[0], "=")
	return strings.TrimPrefix(name, "--")
}

// TestEdits_Coverage fails for a command that may edit, or a flag of an editing command, that TestEdits doesn't try.
func TestEdits_Coverage(t *testing.T) {
	tried := make(map[string]bool)
	triedEmpty := make(map[string]bool)
	for _, c := range editCases() {
		tried[c.command] = true
		for _, e := range c.edits {
			tried[c.command+" --"+e.flag()] = true
			triedEmpty[c.command+" --"+e.flag()] = triedEmpty[c.command+" --"+e.flag()] || e.ifEmpty != ""
		}
	}

	each(testApp().Root(), func(cmd *cobra.Command) {
		name := strings.TrimPrefix(cmd.CommandPath(), "agentos ")
		replaces := slices.Contains(replacingCommands(), name)
		editsNothing := slices.Contains(nonEditingVerbs(), cmd.Name()) || cmd.HasSubCommands()

		if !tried[name] && !replaces {
			if !editsNothing || cmd.Annotations[edit.Annotation] != "" {
				t.Errorf("%s must be in editCases, replacingCommands or nonEditingVerbs", name)
			}
			return
		}

		cmd.LocalNonPersistentFlags().VisitAll(func(f *pflag.Flag) {
			flag := name + " --" + f.Name
			switch {
			case slices.Contains(nonSettingFlags(), f.Name), slices.Contains(nonSettingFlags(), flag):
			case !tried[flag]:
				t.Errorf("%s must be in editCases or nonSettingFlags", flag)
			case f.Value.Type() != "bool" && !triedEmpty[flag]:
				t.Errorf("%s must be tried with an empty value", flag)
			}
		})
	})
}

// TestEdits shows that a flag changes only what it names, that an empty value removes its setting, that
// an edit keeps a concurrent one, and that no secret follows an edit to another host.
func TestEdits(t *testing.T) {
	w := newEditWorld(t)

	for _, c := range editCases() {
		t.Run(c.command+" "+c.object, func(t *testing.T) {
			e := w.as(t, w.acme, c.role)
			for _, one := range c.edits {
				e.checkEdit(t, &c, one.flags, one.effect)
				if one.ifEmpty != "" {
					e.checkEdit(t, &c, "--"+one.flag()+" ''", one.ifEmpty)
				}
			}

			if len(c.edits) > 1 && c.command != "contexts put" {
				e.checkConcurrentEdit(t, &c)
			}
		})
	}

	t.Run("accepted terms", func(t *testing.T) { checkAcceptedTerms(t, w) })
	t.Run("another directory", func(t *testing.T) { checkOtherDirectory(t, w) })
}

// reset stores a case's object, and returns its fields. A line that begins with "-" may fail.
func (e editor) reset(t *testing.T, c *editCase) map[string]string {
	t.Helper()
	for _, line := range c.store {
		if optional, mayFail := strings.CutPrefix(line, "-"); mayFail {
			e.try(t, optional)
		} else {
			e.run(t, line)
		}
	}
	return e.fields(t, c.show...)
}

func (e editor) checkEdit(t *testing.T, c *editCase, flags, effect string) {
	t.Helper()
	before := e.reset(t, c)
	code, _, said := e.try(t, c.command+" "+c.object+" "+flags)

	if text, refused := strings.CutPrefix(effect, "!"); refused {
		effect = "same"
		if code == 0 || !strings.Contains(said, text) {
			t.Errorf("%s: exit code %d and %q, want a refusal with %q", flags, code, said, text)
		}
	} else if code != 0 {
		t.Errorf("%s: exit code %d\n%s", flags, code, said)
		return
	}

	e.checkEffect(t, flags, effect, before, e.fields(t, c.show...))
}

// checkEffect compares the fields that have changed with those that an effect lists.
func (e editor) checkEffect(t *testing.T, flags, effect string, before, after map[string]string) {
	t.Helper()
	changed := slices.Sorted(maps.Keys(edit.Merged(before, after)))
	changed = slices.DeleteFunc(changed, func(path string) bool { return before[path] == after[path] })
	unexpected := slices.Clone(changed)

	for _, want := range quotedWord.FindAllString(e.expand(effect), -1) {
		field, value, hasValue := strings.Cut(strings.Trim(want, "'"), "=")
		field, removed := strings.CutPrefix(field, "-")
		matches := func(path string) bool {
			wrongValue := hasValue && after[path] != value
			stays := removed && after[path] != ""
			return strings.Contains(path+".", "."+field+".") && !wrongValue && !stays
		}

		if want != "same" && !slices.ContainsFunc(changed, matches) {
			t.Errorf("%s: want the change %s, got %q", flags, want, changed)
		}
		unexpected = slices.DeleteFunc(unexpected, matches)
	}

	for _, path := range unexpected {
		t.Errorf("%s has changed %s from %q to %q", flags, path, before[path], after[path])
	}
}

// checkConcurrentEdit makes a case's second edit just before the first one writes.
func (e editor) checkConcurrentEdit(t *testing.T, c *editCase) {
	before := e.reset(t, c)
	line := c.command + " " + c.object + " "
	first, second := c.edits[0], c.edits[1]

	overtake := sync.OnceFunc(func() {
		if code, _, said := e.try(t, line+second.flags); code != 0 {
			t.Errorf("%s: exit code %d\n%s", second.flags, code, said)
		}
	})
	proxy := httputil.NewSingleHostReverseProxy(must[*url.URL](t)(url.Parse(e.url)))

	overtaken := e
	overtaken.url = serveUntilEnd(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet {
			overtake()
		}
		proxy.ServeHTTP(w, r)
	}))
	overtaken.run(t, line+first.flags)

	e.checkEffect(t, first.flags+" beside "+second.flags, first.effect+" "+second.effect, before, e.fields(t, c.show...))
}

// checkAcceptedTerms shows that only a use without settings accepts a higher price.
func checkAcceptedTerms(t *testing.T, w *editWorld) {
	seller := w.as(t, w.globex, cli.RolePlatformAdmin)
	buyer := w.as(t, w.acme, cli.RoleTenantAdmin)
	const (
		sell = "offers put agt_dear --model tier:fast --tenant tnt_demo --to acme/tnt_demo --keep-grant "
		use  = "offers use globex/agt_dear "
	)
	accepted := func() string {
		fields := buyer.fields(t, "offers get globex/agt_dear")
		return fields[".entry.accepted.per_run_usd"] + " " + fields[".entry.accepted.subcontracts"]
	}

	seller.run(t, sell+"--per-run 0.02")
	buyer.run(t, use)
	seller.run(t, sell+"--per-run 20 --subcontracts")

	for _, flags := range []string{"--restore-values", "--as-tool tool.dear", "--max-class public", "--require-receipts=false"} {
		code, _, said := buyer.try(t, use+flags)
		if got := accepted(); code != 0 || got != "0.02 false" || !strings.Contains(said, "accepted terms stay") {
			t.Errorf("%s: exit code %d, accepted %q, want the former terms\n%s", flags, code, got, said)
		}
	}

	code, _, said := buyer.try(t, use)
	if got := accepted(); code != 0 || got != "20 true" || !strings.Contains(said, "from $0.02 per run to $20") {
		t.Errorf("exit code %d, accepted %q, want the new terms, and the former ones printed\n%s", code, got, said)
	}

	seller.run(t, sell+"--per-run 30 --from 2999-01-01")
	seller.run(t, sell+"--repeatable")
	if got := buyer.fields(t, "offers get globex/agt_dear")[".entry.announced.terms.per_run_usd"]; got != "30" {
		t.Errorf("got the announced price %q after --repeatable, want it to stay 30", got)
	}
}

// checkOtherDirectory shows that a load is refused if it would destroy another directory's documents, and only then.
func checkOtherDirectory(t *testing.T, w *editWorld) {
	const (
		leave   = "# Leave\n\nEverybody has thirty days of paid leave."
		pay     = "# Pay\n\nSalaries arrive on the last working day."
		vpn     = "# VPN\n\nConnect before opening any internal site."
		laptops = "# Laptops\n\nOrder hardware through our service desk."
		licence = "# Licence\n\nFor internal use only."
	)
	type files map[string]string
	e := w.as(t, w.acme, cli.RoleUser)

	for name, c := range map[string]struct {
		first, second files
		flags         string
		refused       bool
	}{
		"pruned":        {files{"a.md": leave, "b.md": pay}, files{"c.md": vpn}, "--prune", true},
		"pruned_same":   {files{"a.md": leave}, files{"a.md": vpn}, "--prune", true},
		"replaced":      {files{"a.md": leave, "b.md": pay}, files{"a.md": vpn, "c.md": laptops}, "", true},
		"shared_file":   {files{"a.md": leave, "l.md": licence}, files{"a.md": vpn, "l.md": licence}, "", true},
		"untitled":      {files{"a.txt": "Thirty days.", "b.txt": "Monthly."}, files{"a.txt": "Use VPN.", "c.txt": "Ask us."}, "", true},
		"metadata":      {files{"a.md": leave}, files{"a.md": vpn}, "--prune --metadata team=it", false},
		"added":         {files{"a.md": leave}, files{"b.md": vpn}, "", false},
		"edited":        {files{"a.md": leave}, files{"a.md": "# Leave\n\nAsk your manager."}, "--prune", false},
		"retitled":      {files{"a.md": leave}, files{"a.md": strings.Replace(leave, "Leave", "Holidays", 1)}, "--prune", false},
		"renamed":       {files{"a.md": leave}, files{"b.md": leave}, "--prune", false},
		"removed":       {files{"a.md": leave, "b.md": pay, "c.md": vpn}, files{"a.md": leave}, "--prune", false},
		"exchanged_one": {files{"a.md": leave, "b.md": pay}, files{"a.md": leave, "c.md": vpn}, "--prune", false},
	} {
		for dir, content := range map[string]files{"first": c.first, "second": c.second} {
			for file, text := range content {
				w.write(t, name+"/"+dir+"/"+file, text)
			}
		}

		load := "memory load " + name + " $DIR/" + name
		e.run(t, load+"/first")
		before := e.fields(t, "memory list "+name)

		code, _, said := e.try(t, load+"/second "+c.flags)
		unchanged := maps.Equal(before, e.fields(t, "memory list "+name))
		refused := code == cli.ExitConflict && strings.Contains(said, "--metadata") && unchanged
		stored := code == 0 && !unchanged
		if refused != c.refused || stored == c.refused {
			t.Errorf("%s: exit code %d, unchanged %t, want refused %t\n%s", name, code, unchanged, c.refused, said)
		}
	}
}
