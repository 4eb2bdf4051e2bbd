// Package test has the tests of the recipes: the transcripts in ../testdata, random walks, plain models and
// bounds on cost. They share one package, because most of them use several recipes, and one binary links faster.
package test
