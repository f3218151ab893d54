package agentmodel

import (
	"encoding/json"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/nexixai/agentos/model"
)

// headerValue returns the first of these headers that has a value. Chat servers fill headers from
// templates, and leave them empty or unfilled if they have none.
func headerValue(h http.Header, names ...string) string {
	for _, name := range names {
		v := strings.TrimSpace(h.Get(name))
		if !strings.Contains(v, "{{") && !slices.Contains([]string{"", "null", "undefined", "None", "new"}, v) {
			return v
		}
	}
	return ""
}

const openWebUIChatHeader = "X-OpenWebUI-Chat-Id"

func conversationName(h http.Header) string {
	return headerValue(h, "X-AgentOS-Conversation-Id", openWebUIChatHeader, "X-Session-Id", "Thread-Id", "Session-Id")
}

// UserHeader names the user for whom a request is made.
const UserHeader = "X-AgentOS-User-Id"

// UserID returns the user that a request's headers name, or "".
func UserID(h http.Header) string { return headerValue(h, UserHeader, "X-OpenWebUI-User-Id") }

// isRetry reports whether the client's library says that it repeats a request.
func isRetry(h http.Header) bool {
	n, err := strconv.Atoi(h.Get("X-Stainless-Retry-Count"))
	return err == nil && n > 0
}

// codexTurn is what Codex says about a request.
type codexTurn struct {
	ID   string `json:"turn_id"`
	Kind string `json:"request_kind"`
}

func codexTurnOf(h http.Header) (turn codexTurn) {
	_ = json.Unmarshal([]byte(h.Get("X-Codex-Turn-Metadata")), &turn) // a hint, which may be missing
	return turn
}

// IsSideCall reports whether a client asks for a title, tags, suggestions or a summary. Such a request
// has the person's words, so a run would act on them a second time.
func IsSideCall(h http.Header, req *model.ChatRequest, streamed bool) bool {
	if kind := codexTurnOf(h).Kind; kind != "" {
		return kind != "turn"
	}
	if headerValue(h, "X-AgentOS-Task") != "" {
		return true
	}
	if !streamed && len(req.Tools) == 0 && hasTaskFrame(req.Messages) {
		return true
	}
	if len(req.Tools) > 1 || len(req.Tools) == 1 && req.ToolChoice != req.Tools[0].Name { // a forced one stands for a format
		return false
	}
	answered := false
	for i := range req.Messages {
		m := &req.Messages[i]
		const headBytes = 400
		head := strings.TrimSpace(m.Content[:min(len(m.Content), headBytes)])
		switch {
		case m.Role == "assistant":
			answered = true
		case m.Role == "system" && sideInstructions.MatchString(head):
			return true
		case m.Role == "user" && i == len(req.Messages)-1: // templates quote the conversation in their one message
			return !answered && sideTask.MatchString(head)
		}
	}
	return false
}

// hasTaskFrame reports whether the only message beside instructions has the frame of Open WebUI's
// background requests, which outlasts changes of their wording. A question about a file begins
// alike, but doesn't end with a quoted conversation.
func hasTaskFrame(messages []model.Message) bool {
	first := slices.IndexFunc(messages, func(m model.Message) bool { return m.Role != "system" })
	if first < 0 || first != len(messages)-1 || messages[first].Role != "user" {
		return false
	}

	text := strings.TrimSpace(messages[first].Content)
	return strings.HasPrefix(text, "### Task:") && strings.HasSuffix(text, "</chat_history>")
}

// How the prompts of side calls begin. They are specific enough that a person doesn't type them by
// chance; a client with another template sends X-AgentOS-Task.
var (
	sideInstructions = regexp.MustCompile(`^(` +
		`You are a title generator|You are an anchored context summar|` + // opencode
		`Available Tools: \[|` + // Open WebUI's choice of a tool
		`Generate a concise, sentence-case title|` + // Claude Code
		`(- )?[Yy]ou will generate a short title based on the first message|` + // Vercel's chat template
		countedTitle + `)`)
	sideTask = regexp.MustCompile(`^(` +
		`### Task:\s*(Generate a concise.{0,20} title|Generate 1-3 broad tags|Suggest .{0,20}follow-up questions|` + // Open WebUI
		`Analyze the chat history|Generate a detailed prompt for a[mn] image|You are an autocompletion system)|` +
		`Analyze this conversation and provide:\s*1\. The detected language|` + // LibreChat
		countedTitle + `)`)
)

// countedTitle matches the title prompts of LibreChat and others, which state a range or a maximum of words.
const countedTitle = `(Please )?([Gg]enerate|[Cc]reate|[Pp]rovide|[Ww]rite) a (concise, )?(\d+-\d+ word|\d+-word-or-less) title ` +
	`(with an emoji as a title )?for (the|this)( following)? (conversation|chat)`

// SideRequest returns the request with which a model answers a side call: with the agent's
// instructions, which may be empty, and without any tools.
func SideRequest(req *model.ChatRequest, modelRef, instructions string) *model.ChatRequest {
	side := *req
	side.ModelRef, side.Tools, side.ToolChoice, side.ParallelToolCalls = modelRef, nil, "", nil
	if instructions != "" {
		side.Messages = slices.Concat([]model.Message{{Role: "system", Content: instructions}}, req.Messages)
	}
	return &side
}
