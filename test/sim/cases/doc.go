// Package cases has directed tests of simulated clusters. Their time bounds do not depend on the machine's
// load. docs/contributing/simulation.md says how to run them with more seeds.
package cases
