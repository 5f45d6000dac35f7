import { BaseSequencer, type TestSpecification } from 'vitest/node';
import { filesOf } from './tags.js';

/**
 * Vitest runs one project after the other, each with its longest files first. This mixes the
 * projects of a group evenly, so that the files of `load` seldom meet and short files come last.
 */
export class SpreadingSequencer extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const sorted = await super.sort(files);
    const longest = filesOf('first');
    const position = (file: TestSpecification): number => {
      if (longest.some((one) => file.moduleId.endsWith(`/${one.file}`))) return -1;
      const siblings = sorted.filter(({ project }) => project === file.project);
      // The smallest files of `load` run the heaviest plans. By size, they would all run together.
      if (file.project.name === 'load')
        siblings.sort((a, b) => a.moduleId.localeCompare(b.moduleId));
      const share = siblings.indexOf(file) / siblings.length;
      // The few files of the simulation take longest, and start first.
      if (file.project.name === 'simulation') return share - 1;
      // None of the long files of `load` may start last.
      return file.project.name === 'load' ? 0.8 * share : share;
    };
    const positions = new Map(sorted.map((file) => [file, position(file)]));
    const group = (file: TestSpecification): number => file.project.config.sequence.groupOrder;
    return sorted.sort((a, b) => group(a) - group(b) || positions.get(a)! - positions.get(b)!);
  }
}
