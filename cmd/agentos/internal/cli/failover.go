package cli

// OnFailureUsage is the help text of --on-failure.
const OnFailureUsage = "what happens when a target fails runs: avoid it (the default), also replace those runs, or none; " +
	"an existing route keeps its setting when left out"
