package cli

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/fleet"
	"github.com/nexixai/agentos/cmd/agentos/internal/guesses"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/node"
)

// These are the exit codes. docs/cli.md documents them, and a test keeps the two consistent.
const (
	ExitOK          = 0
	ExitFailed      = 1
	ExitUsage       = 2
	ExitNotFound    = 3
	ExitForbidden   = 4
	ExitConflict    = 5
	ExitLimit       = 6
	ExitUnreachable = 7
	ExitRunFailed   = 8
	ExitCut         = 9
	ExitDifferent   = 10
	ExitInterrupted = 130
)

// codedError is an error with an exit code and, optionally, a hint at what to do next.
type codedError struct {
	code int
	err  error
	hint string
}

// Error implements error.
func (e *codedError) Error() string { return e.err.Error() }

// Unwrap returns the cause.
func (e *codedError) Unwrap() error { return e.err }

// Fail returns err with an exit code, and with a hint at what to do next, which may be "".
func Fail(code int, err error, hint string) error {
	return &codedError{code: code, err: err, hint: hint}
}

// WithHint returns err with its own exit code and another hint.
func WithHint(err error, hint string) error {
	code, _ := judge(err)
	return Fail(code, err, hint)
}

// HasHint reports whether err comes with a hint at what to do next.
func HasHint(err error) bool {
	_, hint := judge(err)
	return hint != ""
}

// Annotate returns err with its own exit code and hint, and with what it is about before its text.
func (a *App) Annotate(about string, err error) error {
	if errors.Is(err, context.Canceled) {
		return err
	}
	code, hint := judge(err)
	return Fail(code, fmt.Errorf("%s: %s", about, a.DescribeError(err)), hint)
}

// UsageError returns an error for wrong usage of the command line.
func UsageError(format string, args ...any) error {
	return &codedError{code: ExitUsage, err: fmt.Errorf(format, args...)}
}

// fail prints the error and a hint, if there is one.
func (a *App) fail(cmd *cobra.Command, err error) {
	code, hint := judge(err)
	hint = a.forCredential(a.fitting(cmd, hint))
	if _, refused := errors.AsType[*fault.Error](err); refused && cmd != nil && cmd.Parent() != nil && cmd.Parent().Name() == "node" {
		hint = "" // a starting node uses no API key, so there is no other one to try
	}
	text := a.DescribeError(err)
	told := strings.Contains(text, "'agentos ") && (code == ExitNotFound || !strings.Contains(text, " list'"))
	if hint == "" && cmd != nil && !told && !errors.Is(err, fs.ErrNotExist) { // a missing file needs no explanation
		hint = next(cmd, code)
	}
	for line := range strings.Lines(text) {
		a.Say("error: %s", strings.TrimRight(line, "\n"))
	}
	if failed, ok := errors.AsType[*fleet.FailedError](err); ok {
		if len(failed.Log) > 0 {
			a.Say("the last lines of %s:", failed.LogFile)
			for _, line := range failed.Log {
				fmt.Fprintln(a.Err, "  "+line)
			}
		}
	}
	if hint != "" {
		a.Say("hint: %s", hint)
	}
}

// Hints that only fit some calls; fitting adapts them.
const (
	hintStatus = "agentos status shows whether the node is running"
	hintUp     = "agentos status shows whether the node is running; agentos up starts it"
	hintNone   = "create a deployment with agentos up; select an existing deployment with --state-dir; or connect to a " +
		"node with --api-url and --key-file"
	hintExplain = "agentos routes explain shows why each node refused the run; agentos peers get shows a peer's missing " +
		"capabilities"
)

// fitting adapts a hint to the command: status and up know nothing about a node that was named explicitly, and after a failed
// request for a run, the explanation has to be for that run.
func (a *App) fitting(cmd *cobra.Command, hint string) string {
	switch hint {
	case guesses.HintConsole:
		return a.consoleHint(cmd)
	case hintNone:
		if cmd != nil && cmd.CommandPath() == "agentos logs" && a.NamesCluster() {
			return "production nodes log to standard error; use journalctl, docker logs or kubectl logs"
		}
		if hidden := a.UserConfig().HiddenContexts(); hidden != "" {
			return "XDG_CONFIG_HOME hides the contexts in " + Escape(hidden) + "; unset it, or run " +
				"sudo --preserve-env=XDG_CONFIG_HOME agentos node context"
		}
		if cmd != nil && cmd.CommandPath() == "agentos status" {
			return "agentos up creates a local deployment; agentos cluster status shows a production cluster, " +
				"and agentos node context on a member saves a context for it"
		}
		if cmd != nil && cmd.CommandPath() == "agentos cluster status" {
			return "on a member's machine, pass --config FILE, or save a context with agentos node context; otherwise " + hint
		}
	case hintStatus, hintUp:
		if a.calledContext != "" {
			hint = "using context " + a.calledContext + ": check that the node is running, and see its log"
			if named, _ := a.SavedContext(a.calledContext); named.AdminURL != "" {
				hint += "; to administer the cluster through another member, run agentos node context there"
			}
			return hint
		}
		if a.apiURL != "" {
			return "check that the node at --api-url or AGENTOS_API_URL is running, and see its log"
		}
	case hintExplain:
		if cmd == nil {
			return hint
		}
		hint = strings.Replace(hint, "agentos routes explain", explainLike(cmd), 1)
		if a.keyFile != "" { // else the deployment has the key for it
			hint += "; routes explain requires a tenant administrator's key (--key-file)"
		}
	}
	return hint
}

// explainLike returns the command that explains where the run requested by cmd would go, with all flags that affect the answer.
func explainLike(cmd *cobra.Command) string {
	explain, _, err := cmd.Root().Find([]string{"routes", "explain"})
	if err != nil {
		return "agentos routes explain"
	}
	text := explain.CommandPath()
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if explain.Flags().Lookup(f.Name) == nil && explain.InheritedFlags().Lookup(f.Name) == nil || slices.Contains([]string{"as", "key-file", "output"}, f.Name) {
			return
		}
		values := []string{f.Value.String()}
		if list, ok := f.Value.(pflag.SliceValue); ok {
			values = list.GetSlice()
		}
		for _, v := range values {
			text += " --" + f.Name + " " + ShellQuote(v)
		}
	})
	return text
}

// ShellQuote quotes a word for a shell, if necessary.
func ShellQuote(word string) string { return fleet.Quote(Escape(word)) }

// next returns what to try after an error that has no hint of its own.
func next(cmd *cobra.Command, code int) string {
	switch code {
	case ExitUsage:
		return cmd.CommandPath() + " --help"
	case ExitNotFound:
		if cmd.CommandPath() == "agentos runs create" {
			return "agentos agents list lists the agents"
		}
		if parent := cmd.Parent(); parent != nil {
			if parent.CommandPath() == "agentos cluster" {
				return "agentos cluster members lists the members"
			}
			if list, _, err := parent.Find([]string{"list"}); err == nil && list != parent {
				return list.CommandPath() + " shows the available ids"
			}
		}
	}
	return ""
}

// DescribeError formats an error for people: for a node's error, its message and the details needed to follow it up.
func (a *App) DescribeError(err error) string {
	e, ok := errors.AsType[*fault.Error](err)
	if !ok || errors.Is(err, client.ErrCut) {
		return err.Error()
	}
	text := fmt.Sprintf("%s (%s)", Escape(strings.TrimSuffix(WithCommands(e.Message), ".")), e.Code)
	if field, ok := e.Details["field"].(string); ok {
		text += ", field " + Escape(field)
	}
	if e.RetryAfter > 0 {
		text += fmt.Sprintf(", retry in %v", e.RetryAfter)
	}
	if e.CorrelationID != "" && (e.Code == fault.Internal || e.Code == fault.Unavailable || e.Code == fault.Timeout) {
		text += ", correlation id " + Escape(e.CorrelationID)
	}
	return text
}

// partList matches the API calls that list the parts of an object, for which there are commands.
var partList = regexp.MustCompile(`GET /v1/(agents|webhooks)/([\w.{}-]+)/(revisions|deliveries)`)

// WithCommands replaces the API calls that a node's message recommends with the equivalent commands. Advice in a peer's message is
// meant for the peer's own users, and is removed.
func WithCommands(message string) string {
	if fault.IsPeerRefused(message) {
		message = fault.WithoutListHint(message)
	}
	message = partList.ReplaceAllStringFunc(message, func(call string) string {
		m := partList.FindStringSubmatch(call)
		of := m[2]
		if strings.HasPrefix(of, "{") {
			of = strings.ToUpper(strings.TrimSuffix(m[1], "s"))
		}
		return "'agentos " + m[1] + " " + m[3] + " " + of + "'"
	})
	return strings.NewReplacer(
		"POST /v1/federation/routes:explain", "'agentos routes explain'", "GET /v1/federation/routes", "'agentos routes list'",
		"GET /v1/agents", "'agentos agents list'", "GET /v1/models", "'agentos models list'",
		"GET /v1/calls", "'agentos calls list'", "GET /v1/files", "'agentos files list'", "POST /v1/files", "'agentos files create'",
		"GET /v1/tools", "'agentos tools list'", "GET /v1/federation/offers", "'agentos offers list --own'",
		"GET /v1/federation/catalog", "'agentos offers list'", "GET /v1/budgets", "'agentos budgets list'",
		"GET /v1/schedules", "'agentos schedules list'", "GET /v1/webhooks", "'agentos webhooks list'",
	).Replace(message)
}

// judge returns an error's exit code and hint.
func judge(err error) (code int, hint string) {
	if e, ok := errors.AsType[*codedError](err); ok {
		return e.code, e.hint
	}
	if e, ok := errors.AsType[*fleet.RefusedError](err); ok {
		return ExitUsage, e.Hint
	}
	if e, ok := errors.AsType[*fleet.FailedError](err); ok {
		return ExitFailed, "next, try: " + e.Next
	}
	if _, ok := errors.AsType[*node.FieldError](err); ok {
		return ExitUsage, ""
	}
	if errors.Is(err, fleet.ErrNoDeployment) {
		return ExitNotFound, hintNone
	}
	if errors.Is(err, client.ErrCut) {
		return ExitCut, hintStatus
	}
	if e, ok := errors.AsType[*fault.Error](err); ok {
		return judgeFault(e)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return ExitNotFound, ""
	}
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded) {
		return ExitUnreachable, hintStatus
	}
	if _, ok := errors.AsType[x509.HostnameError](err); ok {
		return ExitUnreachable, "use a host name or address listed in the node's certificate, or install a certificate for " +
			"this name and send the node SIGHUP"
	}
	if e, ok := errors.AsType[x509.CertificateInvalidError](err); ok && e.Reason == x509.Expired {
		return ExitUnreachable, "check the clocks of this machine and of the node's; if both are right, renew the certificate, " +
			"as with agentos node certificate"
	}
	if e, ok := errors.AsType[*net.OpError](err); ok && e.Op == "proxyconnect" {
		return ExitUnreachable, "the request went to the proxy in HTTPS_PROXY or HTTP_PROXY; to call the node directly, " +
			"add its host to NO_PROXY"
	}
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return ExitUnreachable, "specify the trusted CA certificates with --ca-file"
	}
	if _, ok := errors.AsType[*url.Error](err); ok { // any other reason why no response arrived
		return ExitUnreachable, hintUp
	}
	return ExitFailed, ""
}

func judgeFault(e *fault.Error) (code int, hint string) {
	switch {
	case e.Details["listener"] == "admin":
		port, _ := e.Details["port"].(string)
		return ExitNotFound, "use the admin listener, https://127.0.0.1:" + Escape(cmp.Or(port, "ADMIN_PORT")) +
			" on the node's machine or through an SSH tunnel: pass it as --api-url, or as a context's --admin-url"
	case e.Details["listener"] == "api":
		return ExitNotFound, "pass the address of the node's API listener (api_listen) as --api-url"
	case e.Details["scheme"] == "https":
		return ExitUsage, "use an https:// URL, and pass the node's certificate with --ca-file"
	}
	switch e.Code {
	case fault.InvalidRequest, fault.MethodNotAllowed, fault.PayloadTooLarge, fault.UnsupportedMediaType:
		return ExitUsage, ""
	case fault.NotFound:
		return ExitNotFound, listHint(e)
	case fault.Unauthorized:
		if !aboutKey.MatchString(e.Message) {
			return ExitForbidden, ""
		}
		return ExitForbidden, otherKey
	case fault.Forbidden:
		if e.Details["field"] == "X-Tenant-Id" {
			return ExitForbidden, "--tenant must match the key's tenant; agentos keys create --tenant TENANT --principal PRINCIPAL" + adminKey + " creates a key for another tenant"
		}
		return ExitForbidden, roleHint(e)
	case fault.PolicyBlocked:
		return ExitForbidden, "the tenant's policy blocked the request; change the request or the policy"
	case fault.UnsupportedCapability:
		kept := strings.Contains(fmt.Sprint(e.Details["missing"]), "input_files") // no route changes that
		if e.Details["candidates"] != nil && !kept {
			return ExitConflict, hintExplain
		}
		return ExitConflict, ""
	case fault.Conflict, fault.LoopDetected:
		return ExitConflict, ""
	case fault.ContextLengthExceeded, fault.StepLimit: // no quota sets these
		return ExitLimit, ""
	case fault.RateLimited, fault.QuotaExceeded:
		if e.Details["peer"] != nil || e.Details["service"] != nil { // not the tenant's limit
			return ExitLimit, ""
		}
		if e.Details["limit"] == "backlog" {
			return ExitLimit, "no quota was reached; retry later, or give the run a longer --timeout"
		}
		if e.Details["limit"] == "budget.max_concurrent_runs" {
			return ExitLimit, "the tenant's administrator can change the limit with agentos budgets put --max-runs"
		}
		if e.Details["budget_id"] != nil {
			return ExitLimit, "agentos whoami shows your budgets; the tenant's administrator can change them"
		}
		return ExitLimit, "agentos tenants quotas TENANT shows the limits; add --file to change them"
	case fault.Unavailable, fault.Timeout:
		return ExitUnreachable, unavailableHint(e)
	}
	return ExitFailed, ""
}
