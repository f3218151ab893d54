package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/nexixai/agentos/internal/fault"
)

// pathStep is one step of the path to an inviter, from details.steps of an error.
type pathStep struct {
	Step    string `json:"step"`
	Status  string `json:"status"`
	Address string `json:"address"`
	Remedy  string `json:"remedy"`
}

// printPath prints the steps of the path that an error lists, and returns the remedy for the last
// one that failed, or "".
func (a *app) printPath(err error) (remedy string) {
	f, ok := errors.AsType[*fault.Error](err)
	if !ok {
		return ""
	}
	var steps []pathStep
	if raw, err := json.Marshal(f.Details["steps"]); err != nil || json.Unmarshal(raw, &steps) != nil || len(steps) == 0 {
		return ""
	}
	a.say("the path from the node to the inviter:")
	for _, s := range steps {
		fmt.Fprintf(a.err, "  %-10s  %-6s  %s\n", plain(s.Step), plain(s.Status), plain(s.Address))
		remedy = cmp.Or(plain(s.Remedy), remedy)
	}
	return remedy
}
