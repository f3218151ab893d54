package api

import (
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
)

// variableReference matches a reference to a variable as shells and templates write it. Nodes expand none.
var variableReference = regexp.MustCompile(`\$\{.*\}|\$\(.+\)|\{\{.+\}\}|(^|[ =])(\$(env:)?[A-Z_][A-Z0-9_]+|%[A-Z_]{3}\w*%)$`)

// variableWarnings names the values that refer to a variable. It never quotes them: they may be secrets.
func variableWarnings(prefix string, values map[string]string, remedy string) (out []string) {
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if variableReference.MatchString(values[name]) {
			out = append(out, fmt.Sprintf("%s%.64s refers to a variable, but variables are not expanded; %s.", prefix, name, remedy))
		}
	}
	return out
}

// toolVariableWarnings returns the variableWarnings of a tool's config, whose secrets must not be masked yet.
func toolVariableWarnings(raw json.RawMessage) []string {
	var config struct {
		URL           string            `json:"url"`
		SigningSecret string            `json:"signing_secret"`
		Headers       map[string]string `json:"headers"`
		OAuth         struct {
			ClientSecret string `json:"client_secret"`
		} `json:"oauth"`
	}
	_ = json.Unmarshal(raw, &config) // the tool's kind reports an invalid config
	const remedy = "use the literal value, or set the whole value to {from_env: NAME} or {from_file: PATH} with 'agentos apply'"
	secrets := map[string]string{"signing_secret": config.SigningSecret, "oauth.client_secret": config.OAuth.ClientSecret}
	return slices.Concat(
		variableWarnings("config.", map[string]string{"url": config.URL}, "use the literal value"),
		variableWarnings("config.", secrets, remedy),
		variableWarnings("config.headers.", config.Headers, remedy),
	)
}
