"""The mutants' table matches the sources, and their runner builds and samples them."""

import shutil
import subprocess

import pytest

from mutants import run as mutants

PROJECT = {
    'CMakeLists.txt': '''cmake_minimum_required(VERSION 3.25)
        project(example CXX)
        set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
        include_directories(.)
        add_library(layer STATIC layer/unit.cc layer/tens.cc)
        add_executable(archive main.cc)
        add_executable(objects $<TARGET_OBJECTS:layer> main.cc)
        target_link_libraries(archive layer)
        target_link_libraries(objects layer)
        ''',
    'layer/unit.cc': '#include "layer/ones.cc"\n',
    'layer/ones.cc': 'int ones() { return 1; }\n',
    'layer/tens.cc': 'int tens() { return 10; }\n',
    'main.cc': 'int ones(); int tens(); int main() { return ones() + tens(); }\n',
}


def test_every_mutant_matches_its_source_once():
    texts = mutants.mutate(mutants.MUTANTS)
    for mutant in mutants.MUTANTS:
        assert f'mutant("{mutant.name}")' in texts[mutant.path]


def test_a_sample_depends_only_on_its_seed():
    sample = mutants.choose([], 12, 'one')
    assert len({mutant.name for mutant in sample}) == 12
    assert sample == mutants.choose([], 12, 'one')
    assert sample != mutants.choose([], 12, 'two')


def test_an_unknown_name_is_an_error():
    with pytest.raises(SystemExit, match='no-such-mutant'):
        mutants.choose(['no-such-mutant'], None, '')


@pytest.mark.parametrize('generator, tool', [('Ninja', 'ninja'), ('Unix Makefiles', 'make')])
def test_only_the_copies_of_programs_have_the_replaced_sources(tmp_path, generator, tool):
    if shutil.which(tool) is None:
        pytest.skip(f'{tool} is not installed')
    (tmp_path / 'layer').mkdir()
    for path, text in PROJECT.items():
        (tmp_path / path).write_text(text)
    tree, output, programs = tmp_path / 'build', tmp_path / 'output', ['archive', 'objects']
    subprocess.check_call(['cmake', '-G', generator, '-S', tmp_path, '-B', tree])
    subprocess.check_call(['cmake', '--build', tree])
    texts = {path: PROJECT[path].replace('1', '2') for path in ('layer/ones.cc', 'layer/tens.cc')}
    mutants.build_programs(tmp_path, tree, texts, programs, output, [])
    subprocess.check_call(['cmake', '--build', tree])
    for program in programs:
        assert subprocess.call([output / program]) == 22
        assert subprocess.call([tree / program]) == 11
