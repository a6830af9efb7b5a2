import type { Diagnosis } from '../../tasks/runs/diagnosis.ts';
import { Alert } from '../components/alert.tsx';

export const DiagnosisAlert = ({ diagnosis }: { readonly diagnosis: Diagnosis | null }) =>
  diagnosis === null ? null : (
    <Alert kind="warn" title={`Run ${diagnosis.run} ${diagnosis.cause}`}>
      {diagnosis.remedy}
    </Alert>
  );
