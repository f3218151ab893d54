package deploy

import (
	"os"
	"os/exec"
)

// programName returns the word with which the user's shell starts this binary: "agentos" if PATH leads
// to it, and otherwise the path by which it was started.
func programName() string {
	const installed = "agentos"

	path, err := exec.LookPath(installed)
	if err == nil && isThisBinary(path) {
		return installed
	}
	return os.Args[0]
}

func isThisBinary(path string) bool {
	own, err := os.Executable()
	if err != nil {
		return false
	}

	ownInfo, ownErr := os.Stat(own)
	info, err := os.Stat(path)
	return ownErr == nil && err == nil && os.SameFile(ownInfo, info)
}
