// Package policy decides what a model call may contain, and redacts what it may not: personal data and secrets, in
// requests and responses, complete or streamed. The decision is a pure function of a ruleset and a text, and returns a
// text and an outcome. Rulesets stores the tenants' own rulesets.
//
// A detector examines one position of a text and returns match, no match, or "more input needed". For a complete text
// the last result cannot occur; in a stream it means that the text is held back. Both use the same detectors at the
// same positions, so the output of a stream equals that of the complete text, however it was split. A detector with
// potentially long matches decides by a prefix of limited length, and the rest of the match is dropped as it arrives.
//
// In a complete text, the detectors run only near anchors, which one pass over the text finds (anchor.go).
//
// A reversible ruleset replaces each value by a placeholder that is a keyed hash of it. Every request carries its whole
// history with the real values, so the table from placeholders to values is rebuilt for each call and never stored. That
// makes placeholders the same on every member and after any trimming, and confines restoring to the values of one request.
// What a model reads for a placeholder is chosen last, for each attempt (spelling.go).
// Numbered placeholders would change when history is trimmed; encrypted ones could be restored in any conversation.
package policy
