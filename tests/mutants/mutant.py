"""One entry of the tables. table.py explains the fields."""

from collections import namedtuple

Mutant = namedtuple('Mutant', 'name rules path where instead program tests')
