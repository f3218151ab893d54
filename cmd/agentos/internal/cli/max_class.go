package cli

// MaxClassUsage describes the flag --max-class of the commands that write routes.
const MaxClassUsage = "the highest `CLASS` of data that is sent: public, internal, confidential or restricted; " +
	"when left out, a limit stays, and a new peer gets internal"
