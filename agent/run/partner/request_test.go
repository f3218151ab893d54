package partner_test

import (
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/partner"
)

// The members of run.Request, by whether a partner may set them.
const (
	allowed = `
		Input.Type Input.Text Input.ToolChoice
		Input.Messages.Role Input.Messages.ToolCallID
		Input.Messages.Content.Type Input.Messages.Content.Text Input.Messages.Content.FileID
		Input.Messages.ToolCalls.ID Input.Messages.ToolCalls.Name Input.Messages.ToolCalls.Arguments
		Input.Tools.Name Input.Tools.Description Input.Tools.InputSchema Input.Tools.Strict
		Input.Parameters.Temperature Input.Parameters.TopP Input.Parameters.MaxOutputTokens Input.Parameters.Stop
		Input.Parameters.Seed Input.Parameters.ReasoningEffort Input.Parameters.ParallelToolCalls
		Context.Locale Context.Timezone Context.Channel Context.UserID Context.SessionID Context.Labels Context.Metadata
		Tooling.Allowlist Tooling.Denymap Tooling.RequireApproval Tooling.ApproveAll
		Options.Priority Options.TimeoutMS Options.MaxSteps Options.StreamEvents Options.MaxWaitMS
		Options.MaxParallelCalls Options.MaxHops Options.MaxCostUSD Options.MaxTokens
		PolicyContext.DataClassification PolicyContext.Region PolicyContext.Purpose PolicyContext.ConsentTags
		IdempotencyKey OutputSchema Given`
	dropped = `Conversation.ID Conversation.IfBusy Options.DryRun Input.Messages.Verbatim
		Call.ToolID Call.Accepted.Output`
)

// visit calls leaf for each member below v that has no members. With grow, it first gives an element
// to each pointer and list on the way.
func visit(v reflect.Value, path string, grow bool, leaf func(string, reflect.Value)) {
	switch t := v.Type(); {
	case t.Kind() == reflect.Struct:
		for i := range t.NumField() {
			visit(v.Field(i), strings.TrimPrefix(path+"."+t.Field(i).Name, "."), grow, leaf)
		}
	case t.Kind() != reflect.Pointer && t.Kind() != reflect.Slice || t.Elem().Kind() != reflect.Struct:
		leaf(path, v)
	default:
		if grow {
			set(v)
		}
		if t.Kind() == reflect.Pointer && !v.IsNil() {
			visit(v.Elem(), path, grow, leaf)
		} else if t.Kind() == reflect.Slice && v.Len() > 0 {
			visit(v.Index(0), path, grow, leaf)
		}
	}
}

// set gives v a value other than zero.
func set(v reflect.Value) {
	switch v.Kind() {
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
	case reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
	case reflect.Bool:
		v.SetBool(true)
	case reflect.String:
		v.SetString("x")
	default:
		v.Set(reflect.ValueOf(1).Convert(v.Type()))
	}
}

// Whoever adds a member to a request has to decide whether a partner may set it.
//
// Requirements: P5.
func TestRequest_ClassifiesEveryMember(t *testing.T) {
	var asked run.Request
	passes := map[string]bool{}
	visit(reflect.ValueOf(&asked).Elem(), "", true, func(path string, v reflect.Value) {
		set(v)
		passes[path] = false
	})
	visit(reflect.ValueOf(partner.Request(&asked)), "", false, func(path string, v reflect.Value) { passes[path] = !v.IsZero() })
	for want, list := range map[bool]string{true: allowed, false: dropped} {
		for path := range strings.FieldsSeq(list) {
			if got, exists := passes[path]; !exists || got != want {
				t.Errorf("%s: got that it exists: %v and passes: %v, want that it passes: %v", path, exists, got, want)
			}
			delete(passes, path)
		}
	}
	if len(passes) > 0 {
		t.Errorf("got the unclassified members %v, want each in allowed (and copied by Request) or in dropped",
			slices.Sorted(maps.Keys(passes)))
	}
}
