"""Installs the npm packages of a test."""

import fcntl
import os
import shutil
import subprocess


def installed_packages(source, folder):
    """The node_modules, below `folder`, of the package-lock.json in `source`."""
    lock = os.path.join(source, 'package-lock.json')
    installed = os.path.join(folder, 'installed.json')
    os.makedirs(folder, exist_ok=True)
    with open(lock, 'rb') as file:
        fcntl.flock(file, fcntl.LOCK_EX)  # tests that run at the same time share the folder
        if not os.path.exists(installed) or open(installed, 'rb').read() != file.read():
            for name in ('package.json', 'package-lock.json'):
                shutil.copy(os.path.join(source, name), folder)
            subprocess.run(['npm', 'ci', '--prefix', folder, '--ignore-scripts', '--no-audit',
                            '--no-fund', '--silent', '--prefer-offline'], check=True, timeout=120)
            shutil.copy(lock, installed)
    return os.path.join(folder, 'node_modules')
