// Package allowance has the arithmetic of the limits on the tokens and the cost of runs. Package state stores them.
package allowance
