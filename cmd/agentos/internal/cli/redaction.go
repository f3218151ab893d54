package cli

// RestoreValuesUsage describes the flag --restore-values of the commands that write routes.
const RestoreValuesUsage = "send placeholders for redacted values, and put the values back into the peer's answers; " +
	"on for a new route to a peer, unless you pass =false"

// RedactionHelp says what the built-in rulesets remove, for the help of commands that choose one.
const RedactionHelp = `The ruleset pol_default removes e-mail addresses, phone numbers, card numbers, IBANs, US social security numbers, IP
addresses and secrets. Other values, such as names, pass: see docs/reference/governance.md#redaction.`

// NotDetected names the personal data that no built-in rule finds.
const NotDetected = "names, postal addresses, dates of birth"

// FormatRedacted says what a ruleset removes.
func FormatRedacted(policyID string) string {
	if policyID == "pol_default" {
		return "e-mail and IP addresses, phone, card and US social security numbers, IBANs, secrets"
	}
	return "what 'agentos rulesets get " + policyID + "' lists"
}

// FormatRestoring says what the answers of a route that redacts have in place of the redacted values.
func FormatRestoring(restores bool) string {
	if restores {
		return "restored in the peer's answers"
	}
	return "not restored in the peer's answers; restore them with --restore-values"
}
