// Package memory tests nodes whose memory a control group limits. It needs root.
package memory
