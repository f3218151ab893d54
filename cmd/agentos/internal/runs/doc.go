// Package runs has the commands for runs and what creates, places or follows them: runs, calls, files,
// schedules, routes and webhooks. Interrupting a command never cancels a run. The package knows runs
// only through the API client, never their stored form.
package runs
