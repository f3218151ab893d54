// Package runs has the commands for runs and what creates or follows them: runs, calls, files,
// schedules and webhooks. Interrupting a command never cancels a run. The package knows runs
// only through the API client, never their stored form.
package runs
