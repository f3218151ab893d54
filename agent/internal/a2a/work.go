package a2a

import (
	"slices"

	sdk "github.com/a2aproject/a2a-go/v2/a2a"
)

// This file separates an agent's answer from its work, for Options.HideWork.

// purpose is what a part is for. The higher it is, the fewer exceptions let a buyer read the part.
type purpose int

const (
	forCaller purpose = iota
	toolResult
	toolCall
	reasoning
)

// partsForCaller returns the parts that are neither reasoning nor the call or the result of a tool.
func partsForCaller(parts sdk.ContentParts) sdk.ContentParts {
	return slices.DeleteFunc(slices.Clone(parts), func(p *sdk.Part) bool { return p == nil || purposeOf(p) != forCaller })
}

// withoutWork is like partsForCaller, but also leaves out what a model says when it calls a tool:
// everything but files, up to the result of the last call. If no result follows that call, what
// follows it is the answer. laterResult says that a later artifact has a result.
func withoutWork(parts sdk.ContentParts, laterResult bool) (kept sdk.ContentParts) {
	lastResult := -1
	for i, p := range parts {
		if isResult(p) {
			lastResult = i
		}
	}

	calling := false
	for i, p := range parts {
		if p == nil {
			continue
		}

		switch purposeOf(p) {
		case toolCall:
			calling = calling || alwaysGetsResult(p) || i < lastResult || laterResult
			kept = slices.DeleteFunc(kept, func(p *sdk.Part) bool { return !isFile(p) })
		case toolResult:
			calling = false
		case forCaller:
			if isFile(p) || !calling {
				kept = append(kept, p)
			}
		}
	}
	return kept
}

// artifactsWithoutWork returns the parts of each artifact without the work.
func artifactsWithoutWork(artifacts []sdk.ContentParts) []sdk.ContentParts {
	kept := make([]sdk.ContentParts, len(artifacts))
	laterResult := false
	for i, parts := range slices.Backward(artifacts) {
		kept[i] = withoutWork(parts, laterResult)
		laterResult = laterResult || slices.ContainsFunc(parts, isResult)
	}
	return kept
}

func isResult(p *sdk.Part) bool { return p != nil && purposeOf(p) == toolResult }

func isFile(p *sdk.Part) bool {
	switch p.Content.(type) {
	case sdk.Raw, sdk.URL:
		return true
	}
	return false
}

// finalToolResults returns the tools' results with which parts end. There are several after parallel calls.
func finalToolResults(parts sdk.ContentParts) sdk.ContentParts {
	var results sdk.ContentParts
	endsWithResult := false
	for _, p := range parts {
		if p == nil {
			continue
		}

		endsWithResult = purposeOf(p) == toolResult
		if endsWithResult {
			results = append(results, p)
		} else if purposeOf(p) == toolCall {
			results = nil
		}
	}

	if !endsWithResult {
		return nil
	}
	return results
}
