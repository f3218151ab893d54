// Package agents has the commands agents, tools and memory, including the tool worker of "tools serve".
// Secrets are read from files, never from flags. The package knows nothing of how a run is executed.
package agents
