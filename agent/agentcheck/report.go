package agentcheck

import "github.com/nexixai/agentos/internal/fault"

// Report is the result of a check.
type Report struct {
	// Description is what an offer of the tool publishes.
	Description string    `json:"description"`
	Steps       []Step    `json:"steps"`
	Findings    []Finding `json:"findings"`
	// Recommended names the members of the tool's config that should be true, and aren't.
	Recommended []string `json:"recommended"`
}

// Step is a message, and one of an answer, a question and an error.
type Step struct {
	// Title says in words who sends the message, and how.
	Title    string   `json:"title"`
	Message  string   `json:"message"`
	Answer   string   `json:"answer,omitempty"`
	Question string   `json:"question,omitempty"`
	Error    *Failure `json:"error,omitempty"`
}

// Failure is the error of a step, as the seller reads it.
type Failure struct {
	Code    fault.Code `json:"code"`
	Message string     `json:"message"`
	// ForBuyer is the part of it that a buyer reads, and pays for.
	ForBuyer string `json:"for_buyer,omitempty"`
}

// Finding is a conclusion in words.
type Finding struct {
	Message string `json:"message"`
	// Warning says that the seller should act, or look for itself.
	Warning bool `json:"warning,omitempty"`
}

func (r *Report) note(message string) { r.Findings = append(r.Findings, Finding{Message: message}) }

// warn adds a warning, and the settings that remove its cause.
func (r *Report) warn(message string, settings ...string) {
	r.Findings = append(r.Findings, Finding{Message: message, Warning: true})
	r.Recommended = append(r.Recommended, settings...)
}
