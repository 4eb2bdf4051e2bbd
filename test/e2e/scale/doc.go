// Package scale tests placement with real processes in the production profile.
package scale
