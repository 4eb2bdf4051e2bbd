// Package scale tests placement with real processes in the production profile, and measures it.
// docs/scaling.md has the figures and the commands.
package scale
