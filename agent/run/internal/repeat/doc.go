// Package repeat follows the links between the attempts at one piece of work: retries, resumed runs and
// replacements. It says whether a further attempt could repeat an effect.
package repeat
