// Package recipes has the programs of docs/recipes.md, each as an Example with its output.
package recipes
