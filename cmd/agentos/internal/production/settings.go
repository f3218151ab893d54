package production

import (
	"bytes"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/nexixai/agentos/node"
)

// Settings are node settings by their keys in a configuration file, such as tool_networks.
type Settings map[string]json.RawMessage

// derived are the settings that follow from other answers, so that they can't be set by themselves.
var derived = [...]string{
	"mode", "organization", "stack_id", "data_dir", "init", "join", "cluster_advertise", "admin_listen",
}

// settingsOf returns the settings that the answers give one node.
func (a Answers) settingsOf(id string) Settings {
	all := Settings{}
	maps.Copy(all, a.Settings)
	maps.Copy(all, a.NodeSettings[id])
	return all
}

// validateSettings returns what is wrong with the settings in the answers.
func (a Answers) validateSettings() (faults []error) {
	check := func(field string, settings Settings) {
		for _, key := range slices.Sorted(maps.Keys(settings)) {
			if err := checkSetting(key, settings[key]); err != nil {
				faults = append(faults, a.refuse(field+"."+key, "%w", err))
			}
		}
	}
	check("settings", a.Settings)
	for _, id := range slices.Sorted(maps.Keys(a.NodeSettings)) {
		field := "node_settings." + id
		if _, ok := a.Nodes[id]; !ok {
			faults = append(faults, a.refuse(field, "unknown node; must be one of %s", strings.Join(a.ids(), ", ")))
		}
		check(field, a.NodeSettings[id])
	}
	return faults
}

func checkSetting(key string, value json.RawMessage) error {
	all := node.Settings()
	i := slices.IndexFunc(all, func(s node.Setting) bool { return node.Key(s.Name) == key })
	switch {
	case i < 0:
		return errors.New("unknown setting; see docs/configuration.md for the valid settings")
	case slices.Contains(derived[:], key):
		return errors.New("this setting is generated automatically and can't be overridden; remove it")
	}
	text, err := flagNotation(value)
	if err != nil {
		return err
	}
	return all[i].Set(new(node.Options), text)
}

// flagNotation returns a plain value, or a list of them, as a flag would have it.
func flagNotation(value json.RawMessage) (string, error) {
	items := []json.RawMessage{value}
	if bytes.HasPrefix(value, []byte("[")) {
		items = nil
		if err := json.Unmarshal(value, &items); err != nil {
			return "", err
		}
	}
	texts := make([]string, len(items))
	for i, item := range items {
		if len(item) == 0 || strings.ContainsRune("[{n", rune(item[0])) {
			return "", errors.New("must be a scalar or a list of scalars")
		}
		if json.Unmarshal(item, &texts[i]) != nil {
			texts[i] = string(item) // a number, true or false
		}
	}
	return strings.Join(texts, ","), nil
}

// applyTo replaces the lines of a configuration file that set the same keys, and appends the rest.
// JSON values are valid YAML.
func (s Settings) applyTo(config string) string {
	var b strings.Builder
	for line := range strings.Lines(config) {
		if key, _, _ := strings.Cut(line, ":"); s[key] == nil {
			b.WriteString(line)
		}
	}
	for _, key := range slices.Sorted(maps.Keys(s)) {
		var value bytes.Buffer
		_ = json.Compact(&value, s[key]) // validateSettings has checked it
		b.WriteString(key + ": " + value.String() + "\n")
	}
	return b.String()
}
